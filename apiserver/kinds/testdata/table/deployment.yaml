apiVersion: apps/v1
kind: Deployment
metadata: {name: web, creationTimestamp: "2026-01-01T00:00:00Z"}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}, matchExpressions: [{key: tier, operator: In, values: [a, b]}]}
  template: {spec: {containers: [{name: web, image: nginx}, {name: side, image: "side:1"}]}}
status: {readyReplicas: 2, updatedReplicas: 3, availableReplicas: 2}
#! Name: web
#! Ready: 2/3
#! Up-to-date: 3
#! Available: 2
#! Age: 10m
#! Containers: web,side
#! Images: nginx,side:1
#! Selector: app=web,tier in (a,b)
