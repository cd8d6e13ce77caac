%% Calls a function, whose output goes to the command.
%%
%% Input:   Module - the module of the function
%% Input:   Function - its name
%% Input:   Arguments - its arguments
%% Input:   Trace - whether to trace the call, which saves a scan of all processes if it spawns none
%% Uses:    leader.erl - Apply
%% Result:  {ok, Value}, or {Class, Reason, Stack} for an exception.
%% Cost:    That of the function.

Apply(Module, Function, Arguments, Trace).
