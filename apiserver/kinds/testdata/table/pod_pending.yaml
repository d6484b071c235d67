apiVersion: v1
kind: Pod
metadata: {name: web, creationTimestamp: "2026-01-01T00:00:00Z"}
spec: {containers: [{name: a}]}
status: {phase: Pending}
#! Name: web
#! Ready: 0/1
#! Status: Pending
#! Restarts: 0
#! Age: 10m
#! IP: <none>
#! Node: <none>
#! Nominated Node: <none>
#! Readiness Gates: <none>
