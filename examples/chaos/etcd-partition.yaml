# Cuts one member of etcd.yaml off from the others. The client still reaches all three.
apiVersion: chaos.balsa.local/v1
kind: Experiment
metadata: {name: etcd-partition}
spec:
  faults:
    - {at: 2s, for: 20s, partition: {pods: {app: etcd}, count: 1, from: {app: etcd}}}
  expect:
    - recovers: {workload: statefulset/etcd, within: 60s}
