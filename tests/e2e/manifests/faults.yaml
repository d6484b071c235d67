apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: struck }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: struck }
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: main
      image: balsa.local/busybox:1
      command: [sh, -c, "trap exit TERM; sleep 1000 & wait"]
      ports: [{ containerPort: 80, hostPort: 18093 }]
      volumeMounts:
        - { name: data, mountPath: /data, subPath: inner }
        - { name: memory, mountPath: /memory }
  volumes:
    - { name: data, persistentVolumeClaim: { claimName: struck } }
    - { name: memory, emptyDir: { medium: Memory } }
