apiVersion: v1
kind: Service
metadata: {name: web, creationTimestamp: "2026-01-01T00:00:00Z"}
spec: {type: LoadBalancer, clusterIP: 10.96.0.10, ports: [{port: 80, nodePort: 30080, protocol: TCP}]}
status: {loadBalancer: {}}
#! Name: web
#! Type: LoadBalancer
#! Cluster-IP: 10.96.0.10
#! External-IP: <pending>
#! Port(s): 80:30080/TCP
#! Age: 10m
#! Selector: <none>
