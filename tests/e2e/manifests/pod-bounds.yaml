# Its main container has a FIFO of a volume at its terminationMessagePath.
apiVersion: v1
kind: Pod
metadata: { name: fifo }
spec:
  restartPolicy: Never
  volumes: [{ name: v, emptyDir: {} }]
  initContainers:
    - { name: make, image: "balsa.local/busybox:1", command: [sh, -c, "mkfifo /v/fifo; echo made > /dev/termination-log"], volumeMounts: [{ name: v, mountPath: /v }] }
  containers:
    - name: main
      image: balsa.local/busybox:1
      command: ["true"]
      terminationMessagePath: /message
      volumeMounts: [{ name: v, mountPath: /message, subPath: fifo }]
---
# V would have 4 MiB.
apiVersion: v1
kind: Pod
metadata: { name: doubling }
spec:
  containers:
    - name: main
      image: balsa.local/busybox:1
      env:
        - { name: A, value: "0123456789abcdef" }
        - { name: B, value: "$(A)$(A)$(A)$(A)$(A)$(A)$(A)$(A)" }
        - { name: C, value: "$(B)$(B)$(B)$(B)$(B)$(B)$(B)$(B)" }
        - { name: D, value: "$(C)$(C)$(C)$(C)$(C)$(C)$(C)$(C)" }
        - { name: E, value: "$(D)$(D)$(D)$(D)$(D)$(D)$(D)$(D)" }
        - { name: F, value: "$(E)$(E)$(E)$(E)$(E)$(E)$(E)$(E)" }
        - { name: V, value: "$(F)$(F)$(F)$(F)$(F)$(F)$(F)$(F)" }
---
# It also claims to be static, which would spare it from eviction.
apiVersion: v1
kind: Pod
metadata: { name: hosts, annotations: { kubernetes.io/config.source: file } }
spec:
  containers:
    - name: main
      image: balsa.local/busybox:1
      command: [sh, -c, "trap exit TERM; head -c 4000000 /dev/urandom >> /etc/hosts; sleep 1000 & wait"]
      resources: { limits: { ephemeral-storage: 2Mi } }
