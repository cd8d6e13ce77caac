%% Returns the exit reason of Pid, a process on a Go node, or running if it hasn't exited after Window milliseconds.
put('$initial_call', {gonode, query, 0}),
monitor(process, Pid),
receive {'DOWN', _, _, _, Reason} when is_atom(Reason) -> Reason after Window -> running end.
