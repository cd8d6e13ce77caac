%% @private
%% Records how far each application has got in await_cluster, in persistent terms that peers and Go
%% nodes read. After a timeout, the stage remains waiting, because the application may try again. It
%% has only gone on if its start/2 has made the calls, and has returned. The first call starts this
%% process, which watches for that on behalf of all instances.
-module(gonode_events_stage).
-behaviour(gen_server).

-export([key/0, key/1, record/3]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).
-export_type([application/0]).

-define(CHECK_INTERVAL, 100).

-type application() :: {ok, atom()} | undefined.
%% A pid is that of an application's start/2. All its other callers share an entry, which is never removed.
-type callers() :: #{pid() | application() => {Instance :: atom(), application()}}.

%% The term is waiting, went_on or joined. This key is for the node as a whole.
-spec key() -> tuple().
key() -> {gonode_events, await_cluster}.

-spec key(application()) -> tuple().
key(Application) -> {gonode_events, await_cluster, Application}.

-spec record(waiting | joined, atom(), application()) -> ok.
record(Stage, Instance, Application) ->
    _ = gen_server:start({local, ?MODULE}, ?MODULE, [], []),
    gen_server:call(?MODULE, {Stage, Instance, Application}, infinity).

%% With the caller's group leader, this process would stop with the caller's application.
-spec init([]) -> {ok, callers()}.
init([]) ->
    group_leader(whereis(init), self()),
    {ok, #{}}.

-spec handle_call(term(), {pid(), term()}, callers()) -> {reply, ok, callers()}.
handle_call({Stage, Instance, Application}, {Caller, _Tag}, Callers) ->
    advance(key(), Stage),
    advance(key(Application), Stage),
    _ = Stage =:= joined andalso tell_go_nodes(Instance, await_cluster, [true]),
    case {process_info(Caller, initial_call), Application} of
        {{initial_call, {application_master, _, _}}, {ok, Name}} ->
            _ = is_map_key(Caller, Callers) orelse (self() ! {starting, Caller, Name}),
            {reply, ok, Callers#{Caller => {Instance, Application}}};
        _ ->
            {reply, ok, Callers#{Application => {Instance, Application}}}
    end.

-spec handle_cast(term(), callers()) -> {noreply, callers()}.
handle_cast(_Request, Callers) -> {noreply, Callers}.

%% The process that runs an application's start/2 lives on, and nothing announces that it has returned.
-spec handle_info(term(), callers()) -> {noreply, callers()}.
handle_info({starting, Caller, Name} = Check, Callers) ->
    IsRunning = try
                    lists:keymember(Name, 1, application:which_applications(infinity))
                catch
                    exit:_NodeIsStopping -> false
                end,
    case is_process_alive(Caller) of
        false -> {noreply, maps:remove(Caller, Callers)}; % the start has failed
        true when IsRunning -> {noreply, go_on(maps:take(Caller, Callers))};
        true -> erlang:send_after(?CHECK_INTERVAL, self(), Check), {noreply, Callers}
    end;
handle_info(_Stray, Callers) ->
    {noreply, Callers}.

go_on({{Instance, Application}, Others}) ->
    _ = lists:keymember(Application, 2, maps:values(Others)) orelse advance(key(Application), went_on),
    _ = Others =:= #{} andalso advance(key(), went_on) andalso tell_go_nodes(Instance, went_on, []),
    Others.

%% Returns false if the stage is joined, which is final.
advance(Key, Stage) ->
    persistent_term:get(Key, none) =/= joined andalso persistent_term:put(Key, Stage) =:= ok.

tell_go_nodes(Instance, Function, Args) ->
    try
        erpc:multicast(gonode_events:sources(Instance), cluster_events, Function, Args)
    catch
        exit:_InstanceHasStopped -> ok
    end.
