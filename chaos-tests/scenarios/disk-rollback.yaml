name: disk-rollback
about: One of the two members that have acknowledged writes returns on an older disk, and the other stops. The third must not lead without those writes.
duration: 30s
request_timeout: 500ms
workloads:
  - {kind: register, clients: 6, keys: 5, serializable_percent: 0}
faults:
  - {at: 1s, for: 1s, verb: move_leader, target: m1}
  - {at: 3s, for: 10s, verb: kill, target: m3}
  - {at: 4s, for: 5s, verb: disk_rollback, target: m2}
  - {at: 12s, for: 7s, verb: kill, target: m1}
