# stringData is encoded into data, and wins over it.
apiVersion: v1
kind: Secret
metadata: {name: key}
data: {user: YWRtaW4=, password: b2xk}
stringData: {password: new}
---
apiVersion: v1
data:
  password: bmV3
  user: YWRtaW4=
kind: Secret
metadata:
  name: key
type: Opaque
