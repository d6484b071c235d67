apiVersion: v1
kind: Pod
metadata: {name: web-1, creationTimestamp: "2026-01-01T00:09:59Z"}
spec: {nodeName: n1, initContainers: [{name: i}, {name: j}], containers: [{name: a}]}
status:
  phase: Pending
  initContainerStatuses:
  - {name: i, restartCount: 0, state: {terminated: {exitCode: 0}}}
  - {name: j, restartCount: 0, state: {running: {}}}
  containerStatuses:
  - {name: a, ready: false, restartCount: 0, state: {waiting: {reason: PodInitializing}}}
#! Name: web-1
#! Ready: 0/1
#! Status: Init:1/2
#! Restarts: 0
#! Age: 1s
#! IP: <none>
#! Node: n1
#! Nominated Node: <none>
#! Readiness Gates: <none>
