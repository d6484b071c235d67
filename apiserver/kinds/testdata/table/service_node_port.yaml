apiVersion: v1
kind: Service
metadata: {name: web, creationTimestamp: "2026-01-01T00:00:00Z"}
spec:
  type: NodePort
  clusterIP: 10.96.0.10
  ports: [{port: 80, nodePort: 30080, protocol: TCP}, {port: 53, protocol: UDP}]
  selector: {app: web, tier: front}
#! Name: web
#! Type: NodePort
#! Cluster-IP: 10.96.0.10
#! External-IP: <none>
#! Port(s): 80:30080/TCP,53/UDP
#! Age: 10m
#! Selector: app=web,tier=front
