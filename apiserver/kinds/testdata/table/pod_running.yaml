apiVersion: v1
kind: Pod
metadata: {name: web-1, creationTimestamp: "2026-01-01T00:00:00Z"}
spec: {nodeName: n1, containers: [{name: a}, {name: b}], readinessGates: [{conditionType: lb}]}
status:
  phase: Running
  podIP: 10.1.0.4
  podIPs: [{ip: 10.1.0.4}]
  conditions: [{type: Ready, status: "True"}]
  containerStatuses:
  - {name: a, ready: true, restartCount: 0, state: {running: {}}}
  - {name: b, ready: true, restartCount: 3, state: {running: {}}, lastState: {terminated: {finishedAt: "2026-01-01T00:09:55Z"}}}
#! Name: web-1
#! Ready: 2/2
#! Status: Running
#! Restarts: 3 (5s ago)
#! Age: 10m
#! IP: 10.1.0.4
#! Node: n1
#! Nominated Node: <none>
#! Readiness Gates: 0/1
