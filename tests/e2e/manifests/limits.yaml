apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: whole }
spec:
  resources: { requests: { cpu: 500m, memory: 20Mi }, limits: { cpu: "1", memory: 40Mi } }
  containers:
    - { name: main, image: "balsa.local/busybox:1", command: [sleep, "1000"] }
---
apiVersion: v1
kind: Pod
metadata: { name: bounded }
spec:
  volumes: [{ name: v, emptyDir: { sizeLimit: 1Mi } }]
  containers:
    - name: main
      image: balsa.local/busybox:1
      command: [sh, -c, "trap exit TERM; dd if=/dev/zero of=/v/file bs=1M count=2; sleep 1000 & wait"]
      volumeMounts: [{ name: v, mountPath: /v }]
---
# Once /v/go exists, it takes every byte that comes free.
apiVersion: v1
kind: Pod
metadata: { name: filler }
spec:
  volumes: [{ name: v, emptyDir: {} }, { name: data, persistentVolumeClaim: { claimName: data } }]
  containers:
    - name: main
      image: balsa.local/busybox:1
      command: [sh, -c, "echo kept > /data/file; while sleep 1; do [ -e /v/go ] && cat /dev/zero >> /v/file; done"]
      volumeMounts: [{ name: v, mountPath: /v }, { name: data, mountPath: /data }]
