package inspect

import (
	"context"
	"regexp"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/node"
	"gonode/node/observe"
)

// startObserved starts a Go node that runs observe.Serve. The node has a service and a mailbox that are linked to each
// other.
func startObserved(c *harness.Cluster, change ...func(*node.Config)) *node.Node {
	c.T.Helper()
	g := c.GoNode("go", change...)
	require.NoError(c.T, observe.Serve(g, observe.Options{
		Program: "shop", Version: "v1.2.3", Metrics: func() []observe.Metric {
			return []observe.Metric{
				{Name: "orders_total", Labels: map[string]string{"item": "nut", "country": "is"}, Value: 7},
				{Name: "orders_total", Labels: map[string]string{"item": "nut", "country": "no"}, Value: 1},
				{Name: "orders_total", Labels: map[string]string{"item": "tea", "country": "no"}, Value: 2},
			}
		},
	}))
	var service gen.PID
	require.NoError(
		c.T,
		node.Serve(
			g, "geo", func(_ context.Context, s string) (string, error) { return s, nil },
			node.OnStart(func(pid gen.PID) { service = pid }),
		),
	)
	box, err := g.Mailbox("box")
	require.NoError(c.T, err)
	require.NoError(c.T, box.Link(harness.Context(c.T), service))
	require.NoError(c.T, box.Send(harness.Context(c.T), box.PID(), 1))
	return g
}

func TestGoNodeSupportsPhoenixLiveDashboard(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), startObserved(c)
		harness.Connect(t, g, b)
		const call = "S = 'Elixir.Phoenix.LiveDashboard.SystemInfo', Call = fun(F, A) -> erpc:call('go@127.0.0.1', S, F, A) end, "
		const query = "Query = fun(F, Search, By, Rest) -> Call(F, [Search, By, desc, 50 | Rest]) end, " +
			"Find = fun(K, V, Rows) -> hd([R || R <- Rows, proplists:get_value(K, R) =:= V]) end, "
		harness.Verify(t, b, []harness.Claim{
			{"the dashboard doesn't send its module", "{file, _} = erpc:call('go@127.0.0.1', code, is_loaded, ['Elixir.Phoenix.LiveDashboard.SystemInfo']), ok", "ok"},
			{"OS Data and Metrics are available",
				call + "#{'dashboard_running?' := R, applications := A} = Call(capabilities_callback, [[{application, os_mon}]]), {R, A}",
				"{true,[os_mon]}"},
			{"Home shows versions, limits and usage",
				call + "#{system_info := #{banner := B, app_version := V, phoenix_version := _, elixir_version := _, " +
					"system_architecture := _}, system_limits := #{atoms := _, ports := _, processes := L}, environment := nil, " +
					"system_usage := #{atoms := 0, ports := 1, processes := P, io := {In, Out}, uptime := U, total_run_queue := _, cpu_run_queue := _, " +
					"memory := #{total := T, process := M}}} = Call(info_callback, [nil, shop]), " +
					"{B =/= <<>>, V, P < L, In > 0, Out > 0, is_integer(U), M < T}", `{true,<<"v1.2.3">>,true,true,true,true,true}`},
			{"Home shows the version under the title of another application only for that",
				call + "#{system_info := #{banner := B, app_version := V, " +
					"system_architecture := A}} = Call(info_callback, [nil, phoenix_live_dashboard]), {V, string:find(B, A)}",
				`{<<"None">>,nomatch}`},
			{"Home is refreshed", call + "map_size(maps:get(memory, Call(usage_callback, [])))", "3"},
			{"OS Data shows the host",
				call + "#{cpu_avg1 := C, cpu_avg5 := _, cpu_avg15 := _, cpu_per_core := [_ | _], system_mem := M, disk := [{_, _, _}]} = " +
					"Call(os_mon_callback, []), {is_integer(C), proplists:get_value(system_total_memory, M) > 0}", "{true,true}"},
			{"Memory Allocators shows the kinds of memory",
				call + "{[#{name := total, block_size := B, carrier_size := C, max_carrier_size := M} | Kinds], State} = " +
					"Call(memory_allocators_callback, [nil]), {_, _} = Call(memory_allocators_callback, [State]), {B =< C, C =< M, length(Kinds)}", "{true,true,4}"},
			{"Applications shows the program and its services",
				call + query + "{Rows, 2} = Query(applications_info_callback, nil, name, []), " +
					"[proplists:get_value(name, R) || R <- Rows]", "[shop,geo]"},
			{"an application has a tree",
				call + "{{supervisor, Pid, geo}, [{{link, _, box}, []}]} = Call(app_tree_callback, [geo]), " +
					"{is_pid(Pid), Call(app_tree_callback, [nobody])}", "{true,error}"},
			{"Processes shows names and mailboxes",
				call + query + "{Rows, Count, State} = Query(processes_callback, nil, message_queue_len, [nil]), " +
					"{_, _, _} = Query(processes_callback, nil, memory, [State]), Box = Find(name_or_initial_call, <<\":box\">>, Rows), " +
					"{Count >= 2, [proplists:get_value(K, Box) || K <- [message_queue_len, memory, reductions_diff, current_function]]}",
				"{true,[1,80,1,{go,mailbox,0}]}"},
			{"Processes shows calls since the last time",
				call + query + "{_, _, State} = Query(processes_callback, nil, memory, [nil]), " +
					"[{ok, _} = gen_server:call({geo, 'go@127.0.0.1'}, <<\"x\">>) || _ <- [1, 2]], {Rows, _, _} = Query(processes_callback, nil, memory, [State]), " +
					"proplists:get_value(reductions_diff, Find(name_or_initial_call, <<\":geo\">>, Rows))", "2"},
			{"Processes shows functions as Elixir does",
				call + query + "{[Row], 1, _} = Query(processes_callback, <<\"_callback\">>, memory, [nil]), " +
					"proplists:get_value(name_or_initial_call, Row)", `<<"Phoenix.LiveDashboard.SystemInfo.processes_callback/5">>`},
			{"Processes can be searched",
				call + query + "{[Geo], 1, _} = Query(processes_callback, <<\"geo\">>, memory, [nil]), proplists:get_value(name_or_initial_call, Geo)",
				`<<":geo">>`},
			{"a process has links", call + query + "{[Geo], 1, _} = Query(processes_callback, <<\"geo\">>, memory, [nil]), " +
				"{ok, Info} = Call(process_info_callback, [proplists:get_value(pid, Geo)]), [#{'__struct__' := _, pid := _, name_or_initial_call := Name}] = " +
				"proplists:get_value(links, Info), {Name, proplists:get_value(ancestors, Info), Call(process_info_callback, [self()])}", `{<<":box">>,[],error}`},
			{"Sockets shows the connections",
				call + query + "{[Row], 1} = Query(sockets_callback, nil, send_oct, []), Port = proplists:get_value(port, Row), " +
					"{ok, Info} = Call(socket_info_callback, [Port]), #{'__struct__' := _} = proplists:get_value(connected, Info), " +
					"<<\"127.0.0.1:\", _/binary>> = proplists:get_value(local_address, Row), " +
					"{is_port(Port), proplists:get_value(recv_oct, Row) > 0}", "{true,true}"},
			{"Ports and ETS are empty", call + query + "{Query(ports_callback, nil, output, []), Query(ets_callback, nil, memory, [])}", "{{[],0},{[],0}}"},
			{"Ecto Stats is empty", "erpc:call('go@127.0.0.1', 'Elixir.Ecto.Repo', all_running, [])", "[]"},
			{"Metrics gets the values of charts by their tags",
				"Metric = fun(Name, Unit, Tags) -> #{'__struct__' => 'Elixir.Telemetry.Metrics.LastValue', name => Name, unit => Unit, " +
					"measurement => fun(M) -> M end, tags => Tags, description => nil} end, " +
					"Child = {'Elixir.Phoenix.LiveDashboard.TelemetryListener', start_link, [{self(), [Metric([vm, memory, total], kilobyte, []), Metric([my, own], unit, []), " +
					"Metric([orders, total], unit, [item]), Metric([orders, total], unit, [])]}]}, {ok, _} = gen_server:call({'Elixir.Phoenix.LiveDashboard.DynamicSupervisor', 'go@127.0.0.1'}, " +
					"{start_child, {Child, temporary, 5000, worker, ['Elixir.Phoenix.LiveDashboard.TelemetryListener']}}), " +
					"receive {telemetry, [{0, nil, KB, Time} | Orders]} -> {KB > 100, KB * 30 < proplists:get_value(total, erpc:call('go@127.0.0.1', erlang, memory, [])), is_integer(Time), [{I, Tag, V} || {I, Tag, V, _} <- Orders]} end",
				`{true,true,true,[{2,<<"nut">>,8.0},{2,<<"tea">>,2.0},{3,nil,10.0}]}`},
		})
		harness.RequireQuiet(t, b)
	})
}

func TestErlangShellCommandsWorkWithGoNode(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		visible := func(cfg *node.Config) { cfg.Visible = true } // nregs() lists only the nodes in nodes()
		b, g := c.Beam("b"), startObserved(c, visible)
		harness.Connect(t, g, b)
		harness.Verify(t, b, harness.AboutGo([]harness.Claim{
			{"ni() gets the processes", "Pids = rpc:call(Go, erlang, processes, []), {lists:member(rpc:call(Go, erlang, whereis, [geo]), Pids), c:i(Pids)}", "{true,ok}"},
			{"nregs() gets the names", "c:nregs()", "ok"},
			{"rpc:pinfo describes a process",
				"Info = rpc:pinfo(rpc:call(Go, erlang, whereis, [geo])), [proplists:get_value(Key, Info) || Key <- [registered_name, status]]",
				"[geo,waiting]"},
			{"a process without a name has none", "proplists:is_defined(registered_name, rpc:pinfo(hd(rpc:call(Go, erlang, processes, []))))", "false"},
		}))
		line := regexp.MustCompile(`(?m)^geo +<.* go:service/0 `)
		harness.Eventually(t, "nregs() has printed the service", func() bool { return line.MatchString(b.Log()) })
		harness.RequireQuiet(t, b)
	})
}

func TestGoNodeServesObserverAndEtop(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), startObserved(c)
		harness.Connect(t, g, b)
		harness.Verify(t, b, harness.AboutGo([]harness.Claim{
			{"System has everything that observer shows",
				"Info = rpc:call(Go, observer_backend, sys_info, []), Missing = [K || {K, _} <- observer_backend:sys_info(), " +
					"not lists:keymember(K, 1, Info)], {Missing -- [processes_used, system, atom_used], length(proplists:get_value(alloc_info, Info))}", "{[],4}"},
			{"Load Charts gets values until it says exit",
				"Pid = spawn_link(Go, observer_backend, fetch_stats, [self(), 100]), Ref = monitor(process, Pid), " +
					"Next = fun() -> receive {stats, 1, [{_, Busy, Total}], {{input, _}, {output, _}}, Memory} -> {Busy =< Total, length(Memory)} end end, " +
					"Both = [Next(), Next()], Pid ! exit, {Both, gonode_test:down(Ref)}", "{[{true,6},{true,6}],normal}"},
			{"Applications shows the program and its services",
				"{ok, Pid} = appmon_info:start_link(Go, self(), []), appmon_info:app_ctrl(Pid, Go, true, []), " +
					"Apps = receive {delivery, Pid, app_ctrl, Go, All} -> [App || {_, App, {App, _, _}} <- All] end, appmon_info:app(Pid, geo, true, []), " +
					"{Root, [{_, Root}, {_, \"box\" = Child}], [{Root, Child}], []} = receive {delivery, Pid, app, geo, Data} -> Data end, " +
					"Ref = monitor(process, Pid), exit(Pid, normal), {Apps, Root, gonode_test:down(Ref)}",
				`{[shop,geo],"geo",normal}`},
			{"Processes shows all processes",
				"{module, _} = rpc:call(Go, code, ensure_loaded, [observer_backend]), true = rpc:call(Go, erlang, function_exported, " +
					"[observer_backend, procs_info, 1]), {Pid, Ref} = spawn_monitor(Go, observer_backend, procs_info, [self()]), " +
					"Processes = receive {procs_info, Pid, All} -> All end, {normal, [1]} = {gonode_test:down(Ref), " +
					"[Queue || {etop_proc_info, _, _, _, box, 0, {_, _, _}, Queue} <- Processes]}, ok", "ok"},
			{"a process has details",
				"Pid = rpc:call(Go, erlang, whereis, [geo]), [{registered_name, geo}, {links, [_]}, {message_queue_len, 0}] = " +
					"rpc:call(Go, erlang, process_info, [Pid, [registered_name, links, message_queue_len]]), rpc:call(Go, erlang, process_info, [Pid, registered_name])",
				"{registered_name,geo}"},
			{"a process has a state",
				"Pid = rpc:call(Go, erlang, whereis, [geo]), {M, _, _} = rpc:call(Go, proc_lib, translate_initial_call, [Pid]), " +
					"{_, [B]} = lists:keyfind(behaviour, 1, rpc:call(Go, M, module_info, [attributes])), " +
					"{status, _, {module, _}, [_, _, _, _, [{header, _}, {data, _}, {data, [{\"State\", #{workers := Workers}}]} | _]]} = " +
					"rpc:call(Go, sys, get_status, [Pid, 200]), {B, Workers}", "{gen_server,100}"},
			{"a function has none", "rpc:call(Go, proc_lib, translate_initial_call, [spawn(Go, m, f, [])])", "{proc_lib,init_p,5}"},
			{"a process that has ended has none",
				"{Pid, Ref} = spawn_monitor(Go, m, f, []), gonode_test:down(Ref), rpc:call(Go, erlang, process_info, [Pid, links])",
				"undefined"},
			{"other tabs are empty",
				"[rpc:call(Go, observer_backend, F, A) || {F, A} <- [{get_port_list, []}, {get_socket_list, []}, {socket_info, []}, " +
					"{get_table_list, [ets, []]}]]", "[[],[],[],[]]"},
			{"etop gets the busiest processes",
				"{ok, _} = rpc:call(Go, observer_backend, vsn, []), Pid = spawn_link(Go, observer_backend, etop_collect, [self()]), " +
					"receive {Pid, {etop_info, {_, _, _}, Count, undefined, [{_, Busy, Total}], Queue, [], Memory, Processes}} -> " +
					"{Count =:= length(Processes), lists:keymember(Pid, 2, Processes), Busy =< Total, is_integer(Queue), " +
					"proplists:get_value(total, Memory) > 0} end", "{true,false,true,true,true}"},
		}))
		if c.Release != "23" { // on OTP 23, dbg sends a fun, which a Go node can't run
			harness.Verify(t, b,
				harness.AboutGo([]harness.Claim{{"etop gets a port from which it could read traces",
					"{ok, L} = gen_tcp:listen(0, []), {ok, Port} = inet:port(L), " +
						"gen_tcp:close(L), {ok, Go} = dbg:tracer(Go, port, dbg:trace_port(ip, {Port, 5000})), " +
						"{ok, Socket} = gen_tcp:connect(rpc:call(Go, net_adm, localhost, []), Port, [{active, false}]), " +
						"{error, timeout} = gen_tcp:recv(Socket, 0, 100), dbg:stop(), gen_tcp:recv(Socket, 0)", "{error,closed}"}}))
		}
		harness.RequireQuiet(t, b)
	})
}

// While a Go node serves an RPC, it has a process whose pid is too large for OTP 23. Listing processes must still work.
func TestListingProcessesWorksDuringRPC(t *testing.T) {
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("b")
		g := startObserved(c)
		other := c.GoNode("other")
		harness.Connect(t, g, b)
		require.NoError(t, g.Export("worker", "wait", func(ctx context.Context) { <-ctx.Done() }))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = other.RPC(ctx, g.Name(), "worker", "wait", nil) }() // ends with ctx
		harness.Eventually(t, "the function runs", func() bool { return g.Stats().Calls == 1 })
		harness.Verify(t, b, harness.AboutGo([]harness.Claim{
			{"etop gets processes", "Pid = spawn_link(Go, observer_backend, etop_collect, [self()]), receive {Pid, Info} -> element(1, Info) end", "etop_info"},
			{"LiveDashboard gets processes",
				"{[_ | _], _, _} = rpc:call(Go, 'Elixir.Phoenix.LiveDashboard.SystemInfo', processes_callback, " +
					"[nil, memory, desc, 50, nil]), ok", "ok"},
		}))
	})
}

func TestToolsThatSendCodeGetClearErrors(t *testing.T) {
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), startObserved(c)
		harness.Connect(t, g, b)
		harness.Verify(t, b, harness.AboutGo([]harness.Claim{
			{"a remote shell learns that there is none", "[rpc:call(Go, code, ensure_loaded, [M]) || M <- [shell, 'Elixir.IEx']]",
				"[{error,'a Go node has no shell'},{error,'a Go node has no shell'}]"},
			{"a multicall for the OTP release returns an error",
				"[{error, {exception, {notsup, Why}, _}}] = erpc:multicall([Go], erlang, system_info, [otp_release]), Why",
				`<<"a Go node has no otp_release">>`},
			{"erl -remsh before OTP 26, which doesn't ask, prints it",
				"Terminal = fun Loop() -> receive {Group, get_unicode_state} -> " +
					"Group ! {self(), get_unicode_state, true}, Loop(); {_, {put_chars_sync, unicode, Text, _}} -> " +
					"unicode:characters_to_binary(Text) end end, " +
					"process_flag(trap_exit, true), Group = group:start(self(), {Go, shell, start, []}), Text = Terminal(), " +
					"receive {'EXIT', Group, _} -> Text end", `<<"*** go@127.0.0.1 is a Go node, which has no shell\n">>`},
			{"a module is refused", "rpc:call(Go, code, load_binary, [lists, \"lists.beam\", <<1>>])", "{error,badfile}"},
			{"a fun is refused", "try erpc:call(Go, fun() -> 1 end) catch error:{exception, {notsup, Why}, _} -> Why end",
				`<<"a Go node runs only the functions that its program exports">>`},
			{"observer_cli is told what works", "{error, Why} = rpc:call(Go, observer_cli, start, [1500]), Why",
				`<<"go@127.0.0.1 is a Go node, which can't run observer_cli: use LiveDashboard, observer or etop">>`},
			{"the tick time is known", "rpc:call(Go, net_kernel, get_net_ticktime, [])", "60"},
		}))
		harness.RequireQuiet(t, b)
	})
}

func TestPermissionsRestrictObserver(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		b, g := c.Beam("b"), startObserved(c, func(cfg *node.Config) { cfg.Permissions = []node.Permission{{Nodes: []string{"ops@*"}}} })
		err := g.Connect(harness.Context(t), b.Name())
		require.NoError(t, err)
		harness.Verify(t, b, harness.AboutGo([]harness.Claim{
			{"others may not ask", "{badrpc, {'EXIT', {not_allowed, _}}} = rpc:call(Go, observer_backend, sys_info, []), ok", "ok"},
			{"others get no charts",
				"gen_server:call({'Elixir.Phoenix.LiveDashboard.DynamicSupervisor', Go}, {start_child, {{m, start_link, [{self(), []}]}, temporary, 1, worker, []}})",
				"{error,not_allowed}"},
		}))
	})
}

// TestDaemonSupportsObserverByDefault also checks that the daemon's metrics are available as LiveDashboard charts.
func TestDaemonSupportsObserverByDefault(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		c.RunWithHTTP()
		harness.Verify(t, c.Beam("a"), harness.AboutGo([]harness.Claim{
			{"observer finds its functions", "{ok, _} = rpc:call(Go, observer_backend, vsn, []), ok", "ok"},
			{"LiveDashboard gets metrics",
				"#{} = rpc:call(Go, 'Elixir.Phoenix.LiveDashboard.SystemInfo', capabilities_callback, [[]]), " +
					"Child = {m, start_link, [{self(), [#{name => [go, goroutines], unit => unit}]}]}, " +
					"{ok, _} = gen_server:call({'Elixir.Phoenix.LiveDashboard.DynamicSupervisor', Go}, {start_child, {Child, temporary, 5000, worker, []}}), " +
					"receive {telemetry, [{0, nil, N, _}]} -> N > 1 end", "true"},
		}))
	})
}
