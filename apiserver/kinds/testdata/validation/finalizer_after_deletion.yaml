apiVersion: v1
kind: ConfigMap
metadata: {name: x, finalizers: [example.com/new]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: x, deletionTimestamp: "2026-01-01T00:00:00Z"}
#! metadata.finalizers: Forbidden: no new finalizers can be added if the object is being deleted, found new finalizers []string{"example.com/new"}
