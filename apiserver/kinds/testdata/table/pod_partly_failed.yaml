apiVersion: v1
kind: Pod
metadata: {name: once, creationTimestamp: "2026-01-01T00:00:00Z"}
spec: {nodeName: n1, containers: [{name: a}, {name: b}]}
status:
  phase: Failed
  containerStatuses:
  - {name: a, ready: false, restartCount: 0, state: {terminated: {exitCode: 0, reason: Completed}}}
  - {name: b, ready: false, restartCount: 0, state: {terminated: {exitCode: 1, reason: Error}}}
#! Name: once
#! Ready: 0/2
#! Status: Error
#! Restarts: 0
#! Age: 10m
#! IP: <none>
#! Node: n1
#! Nominated Node: <none>
#! Readiness Gates: <none>
