apiVersion: v1
kind: LimitRange
metadata: {name: small}
spec:
  limits:
  - type: Container
    max: {cpu: "1"}
    min: {memory: 16Mi}
---
apiVersion: v1
kind: LimitRange
metadata:
  name: small
spec:
  limits:
  - default:
      cpu: "1"
    defaultRequest:
      cpu: "1"
      memory: 16Mi
    max:
      cpu: "1"
    min:
      memory: 16Mi
    type: Container
