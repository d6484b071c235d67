# Only a pod itself gets host ports: in a template they would be in the way of every change of the container's.
apiVersion: apps/v1
kind: Deployment
metadata: {name: hostnet}
spec:
  selector: {matchLabels: {app: hostnet}}
  template:
    metadata: {labels: {app: hostnet}}
    spec:
      hostNetwork: true
      containers:
      - name: main
        image: x:1
        ports: [{containerPort: 28081}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: hostnet
spec:
  progressDeadlineSeconds: 600
  replicas: 1
  revisionHistoryLimit: 10
  selector:
    matchLabels:
      app: hostnet
  strategy:
    rollingUpdate:
      maxSurge: 25%
      maxUnavailable: 25%
    type: RollingUpdate
  template:
    metadata:
      labels:
        app: hostnet
    spec:
      containers:
      - image: x:1
        imagePullPolicy: IfNotPresent
        name: main
        ports:
        - containerPort: 28081
          protocol: TCP
        resources: {}
        terminationMessagePath: /dev/termination-log
        terminationMessagePolicy: File
      dnsPolicy: ClusterFirst
      hostNetwork: true
      restartPolicy: Always
      schedulerName: default-scheduler
      securityContext: {}
      terminationGracePeriodSeconds: 30
