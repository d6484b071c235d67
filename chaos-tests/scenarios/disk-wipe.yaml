name: disk-wipe
about: Like disk-rollback with an empty disk. Later a follower of a healthy cluster goes back to an older disk, and must serve again.
duration: 40s
request_timeout: 500ms
workloads:
  - {kind: register, clients: 6, keys: 5, serializable_percent: 0}
faults:
  - {at: 1s, for: 1s, verb: move_leader, target: m1}
  - {at: 3s, for: 10s, verb: kill, target: m3}
  - {at: 8s, for: 1s, verb: disk_wipe, target: m2}
  - {at: 12s, for: 7s, verb: kill, target: m1}
  - {at: 30s, for: 4s, verb: disk_rollback, target: follower}
