%% Finds the step at which a connection to another node would fail.
%%
%% Input:   Target - the other node
%% Input:   Limit - the timeout for each step after resolving the name, in milliseconds
%% Uses:    reach.erl - Reach
%% Result:  An evaluate.Failure, which is empty if the port is reachable.
%% Cost:    One call of Reach.

case Reach(Target, [Limit]) of
    ok -> #{};
    {Step, Reason} -> #{step => Step, reason => Reason}
end.
