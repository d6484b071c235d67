# Strikes a store of three or more members, and checks its guarantees: balsa chaos run examples/chaos/store.yaml
apiVersion: chaos.balsa.local/v1
kind: ClusterExperiment
metadata: {name: store-survives}
spec:
  faults:
    - {at: 2s, moveLeader: {}}
    - {at: 5s, for: 8s, partition: {target: leader}}
    - {at: 20s, for: 5s, pause: {target: leader}}
  expect:
    - storeConsistency: {longestGap: 20s}
