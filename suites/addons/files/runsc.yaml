apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: { name: gvisor }
handler: runsc
scheduling:
  nodeSelector: { kubernetes.io/hostname: w1 }
---
apiVersion: v1
kind: Pod
metadata:
  name: sandboxed
  labels: { app: sandboxed }
spec:
  runtimeClassName: gvisor
  terminationGracePeriodSeconds: 1
  containers:
  - name: main
    image: balsa.local/busybox:1
    command: [sh, -c, "dmesg; echo hello from sandboxed >/www/index.html; exec httpd -f -h /www"]
    readinessProbe:
      httpGet: { port: 80 }
      timeoutSeconds: 10
    volumeMounts: [{ name: www, mountPath: /www }]
  volumes: [{ name: www, emptyDir: {} }]
---
apiVersion: v1
kind: Pod
metadata: { name: once }
spec:
  runtimeClassName: gvisor
  restartPolicy: Never
  containers:
  - name: main
    image: balsa.local/busybox:1
    command: [sh, -c, exit 7]
---
apiVersion: v1
kind: Service
metadata: { name: sandboxed }
spec:
  selector: { app: sandboxed }
  ports: [{ port: 80 }]
