%% Gives the Erlang child and the Elixir child the same interface.
-module(children).
-export([start/1, call/1]).

%% Starts the program under a process that outlives the caller.
start(Language) ->
    Caller = self(),
    Owner = spawn(fun() ->
                      Caller ! {self(), catch start_link(Language)},
                      timer:sleep(infinity)
                  end),
    receive
        {Owner, {ok, _Pid}} -> ok;
        {Owner, Error} -> Error
    end.

start_link(erlang) ->
    persistent_term:put(?MODULE, gonode_child:node_name(stock)),
    gonode_child:start_link(shop, stock, #{});
start_link(elixir) ->
    {ok, _} = application:ensure_all_started(logger),
    Program = #{app => shop, name => <<"stock">>, fingerprint => nil},
    persistent_term:put(?MODULE, 'Elixir.Gonode.Program':node_name(Program)),
    'Elixir.Gonode.Child':start_link(#{module => 'Elixir.Stock', program => Program}, []).

call(Request) ->
    catch gen_server:call({stock, persistent_term:get(?MODULE)}, Request, infinity).
