%% Runs gonode_events for events_erlang_test.go, and calls each node on its nodeup.
-module(caller).
-behaviour(gen_server).

-export([start/1, outcome/0]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).

-spec start(gonode_events:options()) -> ok.
start(Options) ->
    {ok, _} = gen_server:start({local, ?MODULE}, ?MODULE, Options, []),
    ok.

%% Returns how many calls have succeeded, and everything else that has happened.
-spec outcome() -> {non_neg_integer(), [tuple()]}.
outcome() ->
    gen_server:call(?MODULE, outcome).

-spec init(gonode_events:options()) -> {ok, {0, []}}.
init(Options) ->
    {ok, _} = gonode_events:start_link(Options),
    ok = gonode_events:subscribe(),
    {ok, {0, []}}.

-spec handle_call(outcome, term(), State) -> {reply, State, State}.
handle_call(outcome, _From, State) ->
    {reply, State, State}.

-spec handle_cast(term(), State) -> {noreply, State}.
handle_cast(_Request, State) ->
    {noreply, State}.

-spec handle_info(tuple(), State) -> {noreply, State}.
handle_info({nodeup, Node}, State) when Node =:= node() ->
    {noreply, State};
handle_info({nodeup, Node}, {Calls, Others} = State) ->
    Owner = self(),
    HasJoined = lists:member(Node, nodes()),
    spawn_link(fun() -> Owner ! {called, Node, rpc:call(Node, timer, sleep, [100])} end),
    case HasJoined of
        true -> {noreply, State};
        false -> {noreply, {Calls, [{not_joined, Node} | Others]}}
    end;
handle_info({called, _Node, ok}, {Calls, Others}) ->
    {noreply, {Calls + 1, Others}};
handle_info(Message, {Calls, Others}) ->
    {noreply, {Calls, [Message | Others]}}.
