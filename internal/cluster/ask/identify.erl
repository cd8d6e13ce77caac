%% Returns the identity of another node, as seen over the existing connection to it.
%%
%% Input:   Target - that node
%% Input:   Limit - the timeout for the call, in milliseconds
%% Uses:    reach.erl - Within
%% Uses:    identity.erl - IdentityOf
%% Result:  Its identity, or 0 if the node doesn't respond.
%% Cost:    One remote call.

%% The timeout of erpc isn't enough, because a full send queue suspends the caller before it starts.
Ask = fun() -> erpc:call(Target, ets, whereis, [ac_tab]) end,

case lists:member(Target, nodes()) andalso Within(Limit, Ask) of
    Table when is_reference(Table) -> IdentityOf(Table);
    _ -> 0
end.
