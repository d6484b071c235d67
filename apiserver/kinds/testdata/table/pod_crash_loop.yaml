apiVersion: v1
kind: Pod
metadata: {name: web-1, creationTimestamp: "2025-12-31T00:00:00Z"}
spec: {nodeName: n1, containers: [{name: a}]}
status:
  phase: Running
  containerStatuses:
  - {name: a, ready: false, restartCount: 7, state: {waiting: {reason: CrashLoopBackOff}}}
#! Name: web-1
#! Ready: 0/1
#! Status: CrashLoopBackOff
#! Restarts: 7
#! Age: 24h
#! IP: <none>
#! Node: n1
#! Nominated Node: <none>
#! Readiness Gates: <none>
