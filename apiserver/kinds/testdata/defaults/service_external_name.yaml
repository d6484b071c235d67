apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: ExternalName
  externalName: example.com
---
apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  externalName: example.com
  sessionAffinity: None
  type: ExternalName
