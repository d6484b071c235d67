# Three members of etcd, and a client that prints what it asks and gets. docs/how-to/experiments.md judges them.
apiVersion: v1
kind: Service
metadata: {name: etcd}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {app: etcd}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: etcd}
spec:
  replicas: 3
  serviceName: etcd
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: etcd}}
  template:
    metadata: {labels: {app: etcd}}
    spec:
      volumes: [{name: data, emptyDir: {}}]
      containers:
        - name: etcd
          image: registry.k8s.io/etcd:3.6.4-0
          command:
            - etcd
            - --name=$(NAME)
            - --data-dir=/data/etcd
            - --listen-client-urls=http://0.0.0.0:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --advertise-client-urls=http://$(NAME).etcd:2379
            - --initial-advertise-peer-urls=http://$(NAME).etcd:2380
            - --initial-cluster=etcd-0=http://etcd-0.etcd:2380,etcd-1=http://etcd-1.etcd:2380,etcd-2=http://etcd-2.etcd:2380
          env: [{name: NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
          volumeMounts: [{name: data, mountPath: /data}]
          readinessProbe: {httpGet: {path: /health, port: 2379}, periodSeconds: 2, timeoutSeconds: 5}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: etcd-client}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: etcd-client}}
  template:
    metadata: {labels: {app: etcd-client}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: client
          image: balsa.local/busybox:1
          env: [{name: SERIALIZABLE, value: "false"}]
          command: [sh, -c]
          args:
            - |
              call() { wget -qO- --header 'Grpc-Timeout: 1S' --post-data "{\"key\":\"$(echo $key | base64)\",$2}" "http://$server.etcd:2379/v3/kv/$1" 2>/dev/null; }
              begin() { server=etcd-$((RANDOM % 3)); read -r start _ </proc/uptime; }
              record() {
                read -r end _ </proc/uptime
                echo "{\"server\":\"$server\",\"start\":$start,\"end\":$end,\"key\":\"$key\",\"op\":\"$1\",\"value\":${2:-null},\"result\":\"$3\"}"
              }
              while sleep 0.1; do
                n=$((n + 1)) key=$HOSTNAME-$((n / 1000))
                begin
                if call put "\"value\":\"$(echo $n | base64)\"" >/dev/null; then record write $n ok; else record write $n unknown; fi
                begin
                if reply=$(call range "\"serializable\":$SERIALIZABLE"); then
                  record read "$(echo "$reply" | sed -n 's/.*"value": *"\([^"]*\)".*/\1/p' | base64 -d)" ok
                fi
              done
