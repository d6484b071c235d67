apiVersion: v1
kind: Pod
metadata: {name: web, creationTimestamp: "2026-01-01T00:00:00Z", deletionTimestamp: "2026-01-01T00:10:20Z"}
spec: {nodeName: n1, containers: [{name: a}]}
status:
  phase: Running
  containerStatuses:
  - {name: a, ready: true, restartCount: 0, state: {running: {}}}
#! Name: web
#! Ready: 1/1
#! Status: Terminating
#! Restarts: 0
#! Age: 10m
#! IP: <none>
#! Node: n1
#! Nominated Node: <none>
#! Readiness Gates: <none>
