%% Returns the identity of another node, as seen over the existing connection to it.
%%
%% Input:   To - a list of that one node
%% Input:   Limit - the timeout for the call, in milliseconds
%% Uses:    reach.erl - Within
%% Uses:    identity.erl - IdentityOf
%% Result:  A form.Answer, whose id is 0 if the node doesn't respond.
%% Cost:    One remote call.

[Target] = To,

%% The timeout of erpc isn't enough, because a full send queue suspends the caller before it starts.
Ask = fun() -> erpc:call(Target, ets, whereis, [ac_tab]) end,

case lists:member(Target, nodes()) andalso Within(Limit, Ask) of
    Table when is_reference(Table) -> #{id => IdentityOf(Table)};
    _ -> #{id => 0}
end.
