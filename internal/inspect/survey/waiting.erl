%% sample.erl evaluates this program if the node isn't idle. It describes the longest mailboxes, and the places where processes keep waiting for Hold
%% milliseconds.
Info = fun(Pid, Item, Default) -> case process_info(Pid, Item) of {_, Value} -> Value; _ -> Default end end,

%% Awaited returns the processes that Pid may be calling, since a caller monitors its callee. Idle servers are the least likely, so they come last.
Awaited = fun(Pid) ->
                  Targets = [case To of
                                 {Registered, On} when On =:= node() -> whereis(Registered);
                                 {Registered, On} -> <<(Name(Registered))/binary, " on ", (Name(On))/binary>>;
                                 _ when node(To) =:= node() -> To;
                                 _ -> <<"a process on ", (Name(node(To)))/binary>>
                             end || {process, To} <- lists:sublist(Info(Pid, monitors, []), 20), not is_reference(To)],
                  Idle = [To || To <- Targets, is_pid(To), {M, _, _} <- [Info(To, current_function, [])], M =:= gen_server orelse M =:= gen_statem],
                  [To || To <- (Targets -- Idle) ++ Idle, is_pid(To) or is_binary(To)]
          end,

%% Chain describes a process, the process that it is calling, and so on.
Chain = fun Next(Remote, _) when is_binary(Remote) -> [#{name => Remote}];
            Next(Pid, Known) ->
                Stack = Info(Pid, current_stacktrace, []),
                Calls = lists:keymember(do_call, 2, Stack) andalso length(Known) < 8 andalso not lists:member(Pid, Known),
                [#{name => Label(Pid), waits => Info(Pid, status, exiting) =:= waiting, stack => Frames(Stack), reductions => Info(Pid, reductions, 0)}
                 | case Calls andalso Awaited(Pid) of [Called | _] -> Next(Called, [Pid | Known]); _ -> [] end]
        end,
Mailboxes = [Process#{messages => Messages, calls => Calls}
             || {Messages, Pid} <- Largest(Lengths, 10), [Process | Calls] <- [Chain(Pid, [])]],

%% Shares samples up to 16 members of a group, and returns each target that they are waiting for with its fraction of the sample. A target is a
%% process or the address of a server. In a large group, it only counts if several members share it, which excludes this node's own clients.
Peers = fun(Pid) -> [{peer, iolist_to_binary([inet:ntoa(IP), $:, integer_to_list(Number)])}
                     || is_pid(Pid), Port <- lists:sublist(Info(Pid, links, []), 20), is_port(Port), erlang:port_info(Port, name) =:= {name, "tcp_inet"},
                        {ok, {IP, Number}} <- [prim_inet:peername(Port)], is_tuple(IP)]
        end,
Shares = fun(Module, Members) ->
                 Probes = min(16, length(Members)),
                 Targets = [case Module of
                                prim_inet -> lists:usort(Peers(Pid));
                                gen -> Called = Awaited(Pid), Called ++ lists:usort(lists:flatmap(Peers, lists:sublist(Called, 1)));
                                _ when Module =:= timer; Module =:= 'Elixir.Process' -> [];
                                _ -> Awaited(Pid)
                            end || I <- lists:seq(0, Probes - 1), Pid <- [lists:nth(1 + I * length(Members) div Probes, Members)]],
                 Common = lists:append(Targets) -- [To || Probes >= 5, To <- lists:usort(lists:append(Targets))],
                 Chosen = [hd([To || To <- Its, lists:member(To, Common)] ++ [none]) || Its <- Targets],
                 [{To, length([same || Other <- Chosen, Other =:= To]) / Probes} || To <- lists:usort(Chosen)]
         end,

%% A process that waits in its outermost function, such as the loop of a server, is idle. So is an acceptor.
IsIdle = fun([{M, _, _, _} | _]) when M =:= prim_inet; M =:= prim_file -> false;
            (Stack) -> lists:keymember(accept, 2, Stack) orelse length([F || {M, F, _, _} <- Stack, M =/= proc_lib, F =/= execute_call]) < 2
         end,

%% Pick returns at most Cap processes. Half of them are the newest, among which a new problem shows first. The others are spread evenly, because
%% the newest callers are the last to leave a queue.
Pick = fun(All) when length(All) =< Cap -> lists:reverse(All);
          (All) ->
               Half = Cap div 2,
               {Older, Newest} = lists:split(length(All) - Half, All),
               Tuple = list_to_tuple(Older),
               lists:reverse(Newest, [element(1 + I * tuple_size(Tuple) div Half, Tuple) || I <- lists:seq(0, Half - 1)])
       end,
Groups = [{Stack, Shares(element(1, hd(Stack)), Members), Each(Members, reductions), Unseen}
          || {_, Stack, Members, Unseen} <- Largest([{length(Members), Stack, Members, Unseen}
                                                     || Function <- Candidates, All <- [proplists:get_all_values(Function, Waiting)],
                                                        Unseen <- [max(0, length(All) - Cap)], Stacks <- [Each(Pick(All), current_stacktrace)],
                                                        {_, Stack} = Key <- lists:sublist(maps:keys(maps:from_list(Stacks)), 100), not IsIdle(Stack),
                                                        Members <- [proplists:get_all_values(Key, Stacks)]], 30)],
Groups ++ Suspended =/= [] andalso receive after Hold -> ok end,

%% A process counts as still waiting if it has hardly run. It may have used a few reductions, because each query about it costs one, and a slow disk
%% still completes an occasional operation.
Stays = [{Stack, length(Before), Stayed, To, Share, Unseen}
         || {[{Module, _, _, _} | _] = Stack, Targets, Before, Unseen} <- Groups,
            Stayed <- [Select(lists:zip(Before, Each(element(2, lists:unzip(Before)), reductions)), {{{'_', '$1'}, '$3'}, {{'_', '$2'}, '_'}},
                              [{'=<', {'-', '$2', '$1'}, case Module of prim_file -> 100; _ -> 15 end}], '$3')],
            Stayed =/= [] orelse length(Before) >= 5, {To, Share} <- Targets],
New = case IsComplete andalso [queued || {_, Count, _, To, _, _} <- Stays, Count > 1, is_pid(To) or is_binary(To)] of
          [_ | _] -> Each(lists:sublist(processes() -- Pids, 1000), current_stacktrace);
          _ -> []
      end,

%% IsLibrary returns true if the process is waiting in code of OTP or Elixir, and not in the application's code.
IsLibrary = fun(Stack) ->
                    Decides = lists:sublist([Frame || {M, F, _, _} = Frame <- Stack, F =/= sleep orelse (M =/= timer andalso M =/= 'Elixir.Process')], 1),
                    Own(Decides) =:= [] andalso not lists:keymember(erl_eval, 1, Decides)
            end,

%% A send with nosuspend fails if the connection's buffer is full, for any transport. Otherwise the peer drops the message, because the name isn't
%% registered.
Senders = length(Select(Each(Suspended, status), {{'_', suspended}, '_'}, [], true)),
#{complete => IsComplete,
  mailboxes => Mailboxes,
  links => [#{node => Name(Node), waiting => Senders}
            || Senders > 0, Node <- nodes(connected), erlang:send({gonode_nobody, Node}, probe, [nosuspend, noconnect]) =:= nosuspend],
  groups => [maps:merge(#{count => round(Share * Count), stayed => round(Share * length(Stayed)), unseen => Unseen, stack => Frames(Stack),
                          name => case Stayed of [Pid | _] -> Label(Pid); [] -> <<>> end, library => IsLibrary(Stack),
                          new => round(Share * length(proplists:get_all_values({current_stacktrace, Stack}, New))), place => Place(Stack)},
                        case To of none -> #{}; {peer, Address} -> #{peer => Address}; _ -> #{calls => Chain(To, [])} end)
             || {Stack, Count, Stayed, To, Share, Unseen} <- Stays]}.
