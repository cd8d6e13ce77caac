-module(shop_sup).
-behaviour(supervisor).

-export([start_link/0, init/1]).

-spec start_link() -> supervisor:startlink_ret().
start_link() ->
    supervisor:start_link({local, ?MODULE}, ?MODULE, []).

%% Children that call the Go program go after it, so that they start later and stop earlier.
-spec init([]) -> {ok, {supervisor:sup_flags(), [supervisor:child_spec()]}}.
init([]) ->
    Children = [gonode_child:child_spec(shop, stock)],
    {ok, {#{strategy => one_for_one}, Children}}.
