apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web, creationTimestamp: "2026-01-01T00:00:00Z"}
spec: {minAvailable: 50%}
status: {disruptionsAllowed: 1}
#! Name: web
#! Min Available: 50%
#! Max Unavailable: N/A
#! Allowed Disruptions: 1
#! Age: 10m
