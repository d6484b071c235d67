name: leader-port-closed
about: The leader's peer port refuses connections, and later drops their packets, while its own connections work.
duration: 25s
request_timeout: 500ms
workloads:
  - {kind: register, clients: 6, keys: 5, serializable_percent: 0}
  - {kind: append, clients: 3}
faults:
  - {at: 3s, for: 8s, verb: partition, shape: port_refused, target: leader}
  - {at: 14s, for: 8s, verb: partition, shape: port_dropped, target: leader}
