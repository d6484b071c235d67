apiVersion: v1
kind: Namespace
metadata: { name: mix }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web, namespace: mix }
spec:
  replicas: 4
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: web
          image: balsa.local/busybox:1
          env: [{ name: VERSION, value: "1" }]
          command: [sh, -c, "mkdir /www && echo $VERSION >/www/version && exec httpd -f -h /www"]
---
apiVersion: v1
kind: Service
metadata: { name: web, namespace: mix }
spec: { type: LoadBalancer, selector: { app: web }, ports: [{ port: 80 }] }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: web, namespace: mix }
spec: { maxUnavailable: 1, selector: { matchLabels: { app: web } } }
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: by-hand }
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: on-w1 }
spec:
  storageClassName: by-hand
  capacity: { storage: 1Gi }
  accessModes: [ReadWriteOnce]
  hostPath: { path: /run/balsa/volume, type: DirectoryOrCreate }
  nodeAffinity:
    required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [w1] }] }] }
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: on-w2 }
spec:
  storageClassName: by-hand
  capacity: { storage: 1Gi }
  accessModes: [ReadWriteOnce]
  hostPath: { path: /run/balsa/volume, type: DirectoryOrCreate }
  nodeAffinity:
    required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [w2] }] }] }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db, namespace: mix }
spec:
  replicas: 2
  serviceName: db
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - { name: db, image: "balsa.local/busybox:1", command: [sleep, "3600"], volumeMounts: [{ name: data, mountPath: /data }] }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { storageClassName: by-hand, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
apiVersion: batch/v1
kind: Job
metadata: { name: count, namespace: mix }
spec:
  completionMode: Indexed
  completions: 5
  parallelism: 2
  template:
    spec:
      restartPolicy: Never
      containers: [{ name: count, image: "balsa.local/busybox:1", command: [sh, -c, "echo $JOB_COMPLETION_INDEX"] }]
