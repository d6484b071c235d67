# Nothing to complain about.
apiVersion: v1
kind: Pod
metadata: {name: web-1, labels: {app.kubernetes.io/name: web}}
spec:
  containers:
  - name: web
    image: nginx
    volumeMounts: [{name: data, mountPath: /data}]
    resources: {limits: {cpu: 1}, requests: {cpu: 500m}}
  volumes: [{name: data}]
