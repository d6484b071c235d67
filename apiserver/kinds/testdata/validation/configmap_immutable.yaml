apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {a: new}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
immutable: true
data: {a: old}
#! immutable: Forbidden: field is immutable when `immutable` is set
#! data: Forbidden: field is immutable when `immutable` is set
