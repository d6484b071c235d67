name: slow-network
about: The leader's packets are delayed and reordered, and later a fifth of them is lost.
duration: 12s
workloads:
  - {kind: register, clients: 6}
  - {kind: watch, watchers: 3, writers: 1}
faults:
  - {at: 1s, for: 4s, delay: {target: leader, latency: 200ms, jitter: 50ms}}
  - {at: 7s, for: 4s, loss: {target: leader, packets: 20%, shape: full}}
