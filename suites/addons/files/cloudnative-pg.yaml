apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: {name: db}
spec:
  instances: 3
  imageName: balsa.local/postgresql:MAJOR
  postgresql:
    synchronous: {method: any, number: 1, failoverQuorum: true}
  # A primary that is cut off waits this long for sessions whose commits no replica can confirm.
  smartShutdownTimeout: 15
  storage: {size: 1Gi}
  affinity:
    podAntiAffinityType: required
    nodeSelector: {node-role.kubernetes.io/control-plane: ""}
