# A pod with the least that can be said, and what is assumed about it.
apiVersion: v1
kind: Pod
metadata:
  name: web
spec:
  serviceAccountName: builder
  containers:
  - name: web
    image: nginx
    ports:
    - containerPort: 80
    env:
    - name: POD
      valueFrom: {fieldRef: {fieldPath: metadata.name}}
    resources:
      limits: {cpu: 500m, memory: 64Mi}
    readinessProbe:
      httpGet: {port: 80}
  - name: side
    image: registry:5000/side:1.2
    livenessProbe:
      exec: {command: ["true"]}
  volumes:
  - name: empty
  - name: config
    configMap: {name: web}
  - name: token
    projected:
      sources:
      - serviceAccountToken: {path: token}
  - name: host
    hostPath: {path: /tmp}
---
apiVersion: v1
kind: Pod
metadata:
  name: web
spec:
  containers:
  - env:
    - name: POD
      valueFrom:
        fieldRef:
          apiVersion: v1
          fieldPath: metadata.name
    image: nginx
    imagePullPolicy: Always
    name: web
    ports:
    - containerPort: 80
      protocol: TCP
    readinessProbe:
      failureThreshold: 3
      httpGet:
        path: /
        port: 80
        scheme: HTTP
      periodSeconds: 10
      successThreshold: 1
      timeoutSeconds: 1
    resources:
      limits:
        cpu: 500m
        memory: 64Mi
      requests:
        cpu: 500m
        memory: 64Mi
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
  - image: registry:5000/side:1.2
    imagePullPolicy: IfNotPresent
    livenessProbe:
      exec:
        command:
        - "true"
      failureThreshold: 3
      periodSeconds: 10
      successThreshold: 1
      timeoutSeconds: 1
    name: side
    resources: {}
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
  dnsPolicy: ClusterFirst
  enableServiceLinks: true
  restartPolicy: Always
  schedulerName: default-scheduler
  securityContext: {}
  serviceAccount: builder
  serviceAccountName: builder
  terminationGracePeriodSeconds: 30
  volumes:
  - emptyDir: {}
    name: empty
  - configMap:
      defaultMode: 420
      name: web
    name: config
  - name: token
    projected:
      defaultMode: 420
      sources:
      - serviceAccountToken:
          expirationSeconds: 3600
          path: token
  - hostPath:
      path: /tmp
      type: ""
    name: host
