multicast:
  strategy: gossip
  port: 45892
  groups: [skycluster, libcluster] # default: both, 230.1.1.251 and 233.252.1.32 (libcluster: multicast_addr)
  interfaces: [lo]             # names or addresses; default: the one with the node's address, or the default route (libcluster: multicast_if)
  if_addr: 0.0.0.0             # added to interfaces unless it is 0.0.0.0; without interfaces, the only one used
  ttl: 1                       # 1 keeps packets on the local network (libcluster: multicast_ttl)
  broadcast_only: false        # true: send to broadcast addresses instead of multicast groups
  # secret: opensesame         # libcluster's secret; it is safer to keep it in a file:
  # secret_file: /etc/gonode/gossip.secret
  interval: 5s                 # maximum time between two heartbeats
