apiVersion: v1
kind: Secret
metadata: {name: key, creationTimestamp: "2026-01-01T00:00:00Z"}
type: Opaque
data: {a: eA==, b: eA==}
#! Name: key
#! Type: Opaque
#! Data: 2
#! Age: 10m
