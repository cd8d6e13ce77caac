# Prometheus alerts for gonode. Adjust the thresholds to your cluster.
# To scrape a node, start it with --http :9140, and add this to scrape_configs:
#   {job_name: gonode, static_configs: [{targets: ["10.1.2.3:9140"]}]}
# In Kubernetes, use a PodMonitor with the port named http.
# Scrape at least once a minute. If Prometheus watches several Erlang clusters, give the targets of each a label named cluster.
# If the targets have a label named namespace, every alert keeps it, because the Prometheus Operator routes alerts by it.
# The Go nodes of each namespace are then judged separately.
# Most alerts have no label named instance, and some have none named node, so don't route by those.
#
# One cause fires one critical alert, however many Go nodes see it. The rules suppress the alerts that would repeat it, so
# Alertmanager needs no inhibition rules:
#   - A missing node suppresses the alerts about its own state, and the readiness alerts of the nodes that miss it. It also
#     suppresses the warnings about timeouts and reconnections in its cluster, until 15 minutes after it is back.
#   - A Go node that is cut off causes one alert, and not one for each node that it misses.
#   - A service whose callers time out suppresses the problems waiting and errors in its cluster.
# A silence in Alertmanager doesn't end this. If a node is gone for good, dismiss it on the dashboard of each Go node.
groups:
  - name: gonode
    rules:
      # The bad problems that each Go node reports. A node that hangs is first silent and then missing, which must not restart
      # an alert's timer. If the target has a label node or service, Prometheus renames ours to exported_node or exported_service.
      - record: gonode:reported
        expr: >-
          max by (cluster, namespace, instance, node, service, kind) (
            label_replace(label_replace(label_replace(gonode_node_problems{level="bad"},
              "kind", "missing", "kind", "silent"),
              "node", "$1", "exported_node", "(.+)"),
              "service", "$1", "exported_service", "(.+)"))

      - record: gonode:responding_peers
        expr: sum by (cluster, namespace, instance) (gonode_connections or -gonode_node_problems{kind="silent"})

      # If a Go node reaches nobody, the fault is probably its own, unless it misses one node and no other Go node does better.
      - record: gonode:cut_off
        expr: >-
          gonode:responding_peers <= 0 and on (cluster, namespace, instance) (
            count by (cluster, namespace, instance) (gonode:reported{kind="missing"}) > 1
            or gonode:reported{kind="missing"} and on (cluster, namespace) gonode:responding_peers > 0)

      # The reported problems, without those that only follow from another one.
      - record: gonode:causes
        expr: >-
          gonode:reported
          unless (gonode:reported{kind="missing"} and on (cluster, namespace, instance) gonode:cut_off)
          unless (gonode:reported{kind="missing"} and on (cluster, namespace, node) gonode:reported{kind="crashes"})
          unless (gonode:reported{kind=~"waiting|errors"} and on (cluster, namespace) gonode:reported{kind="service"})

      - record: gonode:missing_targets
        expr: >-
          max by (cluster, namespace, instance) (
            label_replace(max_over_time(gonode_node_info[1d]), "node", "$1", "exported_node", "(.+)")
            and on (cluster, namespace, node) gonode:causes{kind=~"missing|crashes"})

      # The listed nodes that aren't connected. While a source is empty or failing, its previous nodes are kept, but may have left.
      - record: gonode:unreachable
        expr: >-
          sum by (cluster, namespace, instance) (gonode_wanted_nodes{state=~"dialing|waiting"}) > 0
          unless on (cluster, namespace, instance) gonode_discovery_up{source!="mesh"} == 0

      - record: gonode:alone
        expr: >-
          (gonode:cut_off or gonode:responding_peers <= 0 and gonode:unreachable)
          unless on (cluster, namespace, instance) (gonode:missing_targets or gonode:causes{kind=~"missing|crashes"})

      # The clusters in which a lost node has recently caused a critical alert.
      - record: gonode:paged
        expr: >-
          max by (cluster, namespace) (
            max_over_time(ALERTS{alertstate="firing",alertname="GonodeNodeProblem",kind=~"missing|crashes"}[15m])
            or max_over_time(ALERTS{alertstate="firing",alertname="GonodeAlone"}[15m]))

      - alert: GonodeDown
        expr: >-
          up == 0 and on (job, instance) max_over_time(gonode_ready[1d]) unless on (cluster, namespace, instance) gonode:missing_targets
          or on () (max by (namespace) (max_over_time(gonode_ready[1d])) and on () absent(gonode_ready))
          or on () absent(gonode_ready)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ or $labels.instance \"gonode\" }} is down"
          description: "Prometheus can't scrape the node. If the alert has no instance label, no Go node is being scraped: check that one is running and is a scrape target."

      # Each node is timed separately, because some node is always starting during a rolling update.
      - alert: GonodeNotReady
        expr: >-
          count by (cluster, namespace, job) (
            gonode_ready == 0 and max_over_time(gonode_ready[2m]) == 0 and gonode_ready offset 2m
            unless on (cluster, namespace, instance) (gonode:alone or gonode:missing_targets or gonode:reported{kind="missing"}))
        labels:
          severity: critical
        annotations:
          summary: >-
            Not ready: {{ range printf "gonode_ready{cluster=%q,namespace=%q,job=%q} == 0"
            $labels.cluster $labels.namespace $labels.job | query }}{{ .Labels.instance }} {{ end }}
          description: "The first discovery hasn't finished, or there are fewer members than required. On its host, GET /readyz at localhost shows the reason."

      - alert: GonodeAlone
        expr: count by (cluster, namespace) (gonode:alone and (gonode:cut_off or gonode:alone offset 1m))
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Cut off from all other nodes: {{ range printf "gonode:alone{cluster=%q,namespace=%q}"
            $labels.cluster $labels.namespace | query }}{{ .Labels.instance }} {{ end }}
          description: "Other nodes are expected, but none of them is connected and responds. For the reason, run gonode explain NODE on its host."

      - alert: GonodeNodesMissing
        expr: max by (cluster, namespace) (gonode:unreachable unless on (cluster, namespace, instance) (gonode:alone or gonode:reported{kind="missing"}))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Go nodes can't connect to {{ $value }} nodes"
          description: "Discovery has found nodes that don't accept connections. For their last errors, run gonode members on its host."

      # A partition is one problem of many nodes, so its alert has no label node.
      - alert: GonodeNodeProblem
        expr: >-
          max by (cluster, namespace, node, kind) (gonode:causes{kind!~"service|gap|split|majority|global"})
          or max by (cluster, namespace, kind) (gonode:causes{kind=~"gap|split|majority|global"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ or $labels.node \"The cluster\" }} has a problem: {{ $labels.kind }}"
          description: >-
            For the cause and a fix, run gonode doctor NODE or open the dashboard of a node started with --http. The kind missing means
            that the node is gone or doesn't respond.

      - alert: GonodeServiceProblem
        expr: max by (cluster, namespace, service) (gonode:causes{kind="service"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Callers give up waiting for service {{ $labels.service }} on
            {{ range printf "max by (node) (gonode:causes{cluster=%q,namespace=%q,kind='service',service=%q})"
            $labels.cluster $labels.namespace $labels.service | query }}{{ .Labels.node }} {{ end }}
          description: >-
            If the service is stuck, check what it depends on, such as a database. If it is too slow, give it more workers, make
            it faster, or start more nodes. gonode doctor NODE shows whether calls are queuing.

      - alert: GonodeClusterProblem
        expr: >-
          max by (cluster, namespace, kind) (
            gonode_node_problems{level="warn"}
              unless (gonode_node_problems{kind=~"waiting|errors|mailbox|restarts|service"} and on (cluster, namespace) gonode:reported{kind="service"})
            or gonode_problems{kind!~"discovery|min_members"} > 0 unless on (cluster, namespace, instance, kind) gonode_node_problems)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The cluster has a problem: {{ $labels.kind }}"
          description: "For the affected nodes, the cause and a fix, run gonode doctor NODE or open the dashboard of a node started with --http."

      - alert: GonodeWrongCookie
        expr: sum by (cluster, namespace) (increase(gonode_handshakes_total{result="cookie"}[3m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Handshakes fail because of a wrong cookie"
          description: "A node is configured with a different cookie, or someone is trying to guess the cookie. The logs of the Go nodes name the node."

      - alert: GonodeHandshakesFail
        expr: >-
          max by (cluster, namespace, result) (
            increase(gonode_handshakes_total{result=~"flags|refused|tls|malformed"}[10m]) > 5
            or (increase(gonode_handshakes_total{result="timeout"}[10m]) > 5
              or increase(gonode_handshakes_total{result="closed",direction="out"}[10m]) > 5)
            unless on (cluster, namespace) gonode:paged)
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Handshakes fail: {{ $labels.result }}"
          description: "See the logs of the Go nodes for the causes. The results refused, timeout and closed are logged only at the debug level."

      - alert: GonodeCertificateExpires
        expr: gonode_certificate_expiry_seconds - time() < 7 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "Replace the files. New connections use them within a minute. Existing connections are not affected."

      - alert: GonodeHandshakesCrowdedOut
        expr: increase(gonode_handshakes_crowded_out_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has too many unfinished handshakes"
          description: "Clients connect but don't complete the handshake. This can be a port scan, a health check on the wrong port, or an attack."

      # A rolling restart restores every connection once.
      - alert: GonodeFlapping
        expr: >-
          max by (cluster, namespace) (
            increase(gonode_reconnects_total[10m]) > 10 > on (cluster, namespace, instance) group_left () 2 * gonode:responding_peers)
          unless on (cluster, namespace) gonode:paged
        labels:
          severity: warning
        annotations:
          summary: "Go nodes often lose and regain connections"
          description: "More than 10 connections were restored within 10 minutes. gonode_nodedowns_total shows why they were lost."

      - alert: GonodeTickMisses
        expr: max by (cluster, namespace) (increase(gonode_tick_misses_total[10m])) > 0 unless on (cluster, namespace) gonode:paged
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Go nodes have disconnected nodes that were silent"
          description: "Nothing was received from them during the tick time. Look for a network that drops packets, a suspended machine, or nodes with a different net_ticktime."

      - alert: GonodeSlowPeer
        expr: >-
          max by (cluster, namespace, peer) (gonode_connection_send_queue_bytes) > 5e5
          unless on (cluster, namespace, peer) label_replace(gonode:reported{kind="missing"}, "peer", "$1", "node", "(.+)")
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.peer }} is too slow to receive messages"
          description: "{{ $value }} bytes are queued. Processes that send to this node block when the queue reaches send_limit, which is 1 MiB by default."

      - alert: GonodeRoundTrip
        expr: max by (cluster, namespace, peer) (gonode_connection_round_trip_seconds) > 0.5
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "A round trip to {{ $labels.peer }} takes {{ $value }} s"
          description: "The network or the other node is overloaded."

      - alert: GonodeRoundTripsFail
        expr: max by (cluster, namespace) (rate(gonode_round_trips_failed_total[5m])) > 0 unless on (cluster, namespace) gonode:paged
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Members don't respond to Go nodes"
          description: "They are connected, but their net_kernel doesn't respond within 5 s."

      - alert: GonodeMessagesDropped
        expr: increase(gonode_mailbox_full_messages_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} drops messages"
          description: "The mailbox of a process is full."

      # Late messages to a node that has left cleanly are normal for three minutes.
      - alert: GonodeMessagesLost
        expr: >-
          sum by (cluster, namespace, peer) (
            increase(gonode_lost_messages_total[10m]) > 0
              and on (cluster, namespace, peer) label_replace(max_over_time(gonode:reported{kind="missing"}[10m]), "peer", "$1", "node", "(.+)")
            or increase(gonode_lost_messages_total[2m]) > 0
              unless on (cluster, namespace, instance, peer) max_over_time(gonode_connection_start_time_seconds[5m]))
        labels:
          severity: warning
        annotations:
          summary: "Messages to {{ $labels.peer }} are lost"
          description: "The node can't be reached. See the logs of the Go nodes for the cause."

      - alert: GonodePanics
        expr: sum by (namespace, instance, kind, name) (increase(gonode_calls_finished_total{result="panic"}[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Calls of {{ $labels.kind }} {{ $labels.name }} on {{ $labels.instance }} panic"
          description: "The stack trace is in the log. With kind=outgoing, the function is on another Go node."

      - alert: GonodeOverloaded
        expr: sum by (namespace, instance, kind, name) (increase(gonode_calls_finished_total{result="overloaded"}[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Calls of {{ $labels.kind }} {{ $labels.name }} on {{ $labels.instance }} are refused as overloaded"
          description: "Calls are arriving faster than the program can finish them. gonode_call_duration_seconds shows whether they take longer than usual."

      - alert: GonodeEventsDropped
        expr: increase(gonode_events_dropped_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "An event subscriber of {{ $labels.instance }} is too slow"
          description: "It has missed events, but still receives the latest state of each node."

      # A result is also incomplete if nodes have left, but that isn't reported as a problem.
      - alert: GonodeDiscoveryFails
        expr: >-
          count by (cluster, namespace, source) (
            gonode_discovery_up{source!="mesh"} == 0 unless on (cluster, namespace, instance) gonode_problems{kind="discovery"} == 0)
        for: 4m
        labels:
          severity: warning
        annotations:
          summary: "Discovery with {{ $labels.source }} fails on {{ $value }} of the Go nodes"
          description: "Known nodes are kept, but new ones aren't found."

      - alert: GonodeClusterApart
        expr: max by (cluster, namespace, source) (gonode_form_clusters) > 1 unless on (cluster, namespace) gonode:causes{kind="gap"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The Erlang nodes of {{ $labels.source }} are {{ $value }} separate clusters"
          description: "gonode explain NODE shows which nodes can't connect, and why."

      - alert: GonodeHookFails
        expr: sum by (namespace, instance, hook) (increase(gonode_hook_runs_total{result!="ok"}[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Hook {{ $labels.hook }} of {{ $labels.instance }} fails"
          description: "The log contains the error."

      - alert: GonodeHookDropsEvents
        expr: increase(gonode_hook_dropped_events_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Hook {{ $labels.hook }} of {{ $labels.instance }} is too slow"
          description: "It has missed events. Increase its concurrency or make it faster."
