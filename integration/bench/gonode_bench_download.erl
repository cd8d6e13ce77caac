%% The workloads that download a file, and the stream of an Erlang node that is measured. See gonode_bench.erl.
-module(gonode_bench_download).
-export([download/2, download_slowly/2, open/2]).

-define(MIB, 1048576).

%%% Peer

%% Starts a stream that answers each request with 1 MiB. A Go node has the service bench_files instead.
-spec open(pid(), pos_integer()) -> pid().
open(Owner, MiB) ->
    Chunks = lists:duplicate(16, binary:copy(<<0>>, 65536)),
    spawn(fun() -> monitor(process, Owner), stream(Chunks, MiB) end).

stream(Chunks, Left) ->
    receive
        {'$gen_call', From, _} when Left =:= 0 -> gen_server:reply(From, eof);
        {'$gen_call', From, _} -> gen_server:reply(From, {ok, Chunks}), stream(Chunks, Left - 1);
        {'DOWN', _, _, _, _} -> ok
    end.

%%% Workloads. They return the number of MiB, and the time in nanoseconds.

%% Reads a file as fast as possible.
-spec download(node(), pos_integer()) -> {pos_integer(), integer()}.
download(Peer, MiB) -> readers(Peer, 1, MiB, 0).

%% Runs 100 readers that take 20 ms for each chunk.
-spec download_slowly(node(), pos_integer()) -> {pos_integer(), integer()}.
download_slowly(Peer, MiB) -> readers(Peer, 100, MiB, 20).

readers(Peer, Count, MiB, Pause) ->
    Service = erpc:call(Peer, erlang, whereis, [bench_files]),
    Size = MiB * ?MIB,
    Read = fun() -> Size = read(open(Peer, Service, MiB), Pause, 0) end,
    gonode_bench:timed(fun() -> gonode_bench:in_parallel(1, lists:duplicate(Count, Read)), Count * MiB end).

open(Peer, undefined, MiB) -> erpc:call(Peer, ?MODULE, open, [self(), MiB]);
open(_, Service, MiB) ->
    {ok, Stream} = gen_server:call(Service, {download, MiB * ?MIB}, infinity),
    Stream.

read(Stream, Pause, Size) ->
    case gen_server:call(Stream, {next, infinity}, infinity) of
        {ok, Chunks} ->
            timer:sleep(Pause * length(Chunks)),
            read(Stream, Pause, Size + iolist_size(Chunks));
        eof -> Size
    end.
