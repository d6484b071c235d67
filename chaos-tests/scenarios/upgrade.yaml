name: upgrade
about: An older program's members are upgraded one at a time, the leader among them, go back, and are upgraded for good. Needs --older-binary.
starts_with: older
duration: 60s
request_timeout: 500ms
workloads:
  - {kind: register, clients: 6, keys: 5, serializable_percent: 10}
  - {kind: watch, watchers: 3, writers: 1, compact_every: 3s}
  - {kind: lease, clients: 4}
faults:
  - {at: 3s, for: 1s, verb: upgrade, target: m1}
  - {at: 6s, for: 1s, verb: move_leader, target: m1}
  - {at: 7500ms, for: 1s, verb: move_leader, target: m3}
  - {at: 9s, for: 1s, verb: upgrade, target: m2}
  - {at: 15s, for: 1s, verb: downgrade, target: m1}
  - {at: 21s, for: 1s, verb: downgrade, target: m2}
  - {at: 27s, for: 1s, verb: upgrade, target: m3}
  - {at: 33s, for: 1s, verb: upgrade, target: m2}
  - {at: 39s, for: 1s, verb: upgrade, target: m1}
  - {at: 50s, for: 3s, verb: kill, target: leader}
