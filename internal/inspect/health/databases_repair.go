package health

import (
	"slices"
	"strings"
)

// repairOf returns a split with its nodes and its remedy. Nothing shows which side has the data that matters, so the commands only
// make backups, and the repair for each side is an option.
func (v *view) repairOf(sides [][]*Node) Problem {
	first := sides[0][0]
	p := Problem{Kind: KindSplit, about: first.Scan.Database.Origin, shared: true}
	for _, side := range sides {
		p.Nodes = append(p.Nodes, namesOf(side)...)
		p.Sides = append(p.Sides, namesOf(side))
		p.protects = slices.Concat(p.protects, namesOf(side), side[0].databaseMembers())
	}
	p.Fix = "First stop all writes, but keep the nodes running: the sides diverge even while they are connected, and a backup lacks " +
		"later changes. Then back up each side, and choose the one to keep. The other nodes will lose their changes since the split, " +
		"and the larger side may be the stale one, so compare the data. Don't just restart a node, because that can hide the split " +
		"while others keep stale data. Remove the # from the steps for one side, run them in order, and check again. " + backupLimit(first)
	discard := v.reloadMnesia
	if first.runs("rabbit") {
		discard = restartRabbitMQ
		p.Fix += "If a command hangs, restart that node."
	}
	p.Run = slices.Concat(backups(firstOfEach(sides)), keepOneSide(p.Sides, discard))
	return p
}

func firstOfEach(sides [][]*Node) (nodes []*Node) {
	for _, side := range sides {
		nodes = append(nodes, side[0])
	}
	return nodes
}

// restartRabbitMQ stops all other nodes before it starts any, so that they can't load stale data from each other.
func restartRabbitMQ(_, others []string) []step {
	return slices.Concat(riskyOnEach("rabbitmqctl -n %s stop_app", others), riskyOnEach("rabbitmqctl -n %s start_app", others))
}

// reloadMnesia makes the other nodes load their data from the kept ones, and not from each other.
func (v *view) reloadMnesia(kept, others []string) []step {
	var reloading, unaware []string
	for _, name := range others {
		if v.knowsNoneOf(name, kept) { // Mnesia ignores master nodes that it doesn't know
			unaware = append(unaware, name)
		} else {
			reloading = append(reloading, name)
		}
	}
	masters := `"[['` + strings.Join(kept, "','") + `']]"`
	return slices.Concat(
		riskyOnEach("First stop %s, and move its Mnesia directory away.", unaware),
		riskyOnEach("gonode call %s mnesia set_master_nodes "+masters, reloading),
		riskyOnEach("gonode call %s init restart", reloading),
		riskyOnEach("Then start %s, and let it join the database as a new node.", unaware),
	)
}

// knowsNoneOf reports whether the named node is known to list none of the others as a member of its database.
func (v *view) knowsNoneOf(name string, others []string) bool {
	n := v.byName[name]
	return n != nil && !slices.ContainsFunc(others, func(other string) bool { return slices.Contains(n.databaseMembers(), other) })
}

// rejoin returns the option that replaces the database of n with that of member.
func rejoin(n, member *Node) []string {
	const title = "To discard its data, and rejoin the cluster"
	switch productOf(n) {
	case "RabbitMQ":
		return option(title,
			risky("rabbitmqctl -n %s stop_app", n.Name),
			risky("rabbitmqctl -n %s forget_cluster_node %s", member.Name, n.Name),
			risky("rabbitmqctl -n %s reset", n.Name),
			risky("rabbitmqctl -n %s join_cluster %s", n.Name, member.Name),
			risky("rabbitmqctl -n %s start_app", n.Name),
		)
	case "ejabberd":
		return option(title, risky("ejabberdctl --no-timeout --node %s join_cluster %s", n.Name, member.Name))
	}
	return nil
}

// mnesiaBackup writes all tables that the node can read to a new file in Mnesia's directory, and prints its path. mnesia:backup/1
// would leave out the tables in RAM, and fail if a table is only on another side. The file has the time in its name, so
// that running the command again after a repair can't replace it.
const mnesiaBackup = `gonode eval %s --timeout 1h '` +
	`F = lists:concat([mnesia:system_info(directory), "/", os:system_time(), ".backup"]), ok = filelib:ensure_dir(F), ` +
	`Ts = [T || T <- mnesia:system_info(tables), mnesia:table_info(T, where_to_read) =/= nowhere], ` +
	`{ok, C, _} = mnesia:activate_checkpoint([{max, Ts}, {ram_overrides_dump, true}]), ` +
	`R = mnesia:backup_checkpoint(C, F), mnesia:deactivate_checkpoint(C), ok = R, F'`

// maxBackups limits the commands for a database that has fallen apart completely; see maxOptionBytes.
const maxBackups = 100

// backups returns the commands that save the data of each node.
func backups(nodes []*Node) (commands []string) {
	for _, n := range nodes[:min(len(nodes), maxBackups)] {
		if n.runs("rabbit") {
			commands = append(commands, command("rabbitmqctl -n %[1]s export_definitions %[1]s-$(date +%%s).json", n.Name)...)
		} else {
			commands = append(commands, command(mnesiaBackup, n.Name)...)
		}
	}
	return commands
}

// backupLimit returns a sentence about what the backup of n lacks or needs, followed by a space.
func backupLimit(n *Node) string {
	if n.runs("rabbit") {
		return "The backup has only definitions, for rabbitmqctl import_definitions, so consume or shovel the messages that you need. " +
			"A packaged rabbitmqctl writes it into RabbitMQ's home directory. "
	}
	return "A backup goes into Mnesia's directory, so first check that its disk has room for a copy of all tables. " +
		"mnesia:traverse_backup/6 reads it, and mnesia:restore/2 with keep_tables writes its rows over the current ones. "
}
