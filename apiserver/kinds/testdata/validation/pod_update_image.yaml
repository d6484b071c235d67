apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  activeDeadlineSeconds: 30
  containers: [{name: web, image: "nginx:2"}]
  tolerations: [{key: new, operator: Exists}]
---
apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  containers: [{name: web, image: "nginx:1"}]
