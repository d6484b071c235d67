# On the host's network a container's port is the host's port.
apiVersion: v1
kind: Pod
metadata: {name: proxy}
spec:
  hostNetwork: true
  containers:
  - name: proxy
    image: proxy:1
    ports:
    - containerPort: 10256
---
apiVersion: v1
kind: Pod
metadata:
  name: proxy
spec:
  containers:
  - image: proxy:1
    imagePullPolicy: IfNotPresent
    name: proxy
    ports:
    - containerPort: 10256
      hostPort: 10256
      protocol: TCP
    resources: {}
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
  dnsPolicy: ClusterFirst
  enableServiceLinks: true
  hostNetwork: true
  restartPolicy: Always
  schedulerName: default-scheduler
  securityContext: {}
  terminationGracePeriodSeconds: 30
