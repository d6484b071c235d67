# A server for friends alone, and a client that tries to leave with its first command; tests/e2e/policy.rs.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: friends}
spec:
  podSelector: {matchLabels: {app: guarded}}
  ingress: [{from: [{podSelector: {matchLabels: {role: friend}}}], ports: [{port: http}]}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: inside}
spec:
  podSelector: {matchLabels: {app: visitor}}
  policyTypes: [Egress]
  egress:
    - to: [{podSelector: {}}]
    - to: [{namespaceSelector: {}, podSelector: {matchLabels: {k8s-app: kube-dns}}}]
      ports: [{port: 53, protocol: UDP}]
---
apiVersion: v1
kind: Service
metadata: {name: guarded}
spec: {selector: {app: guarded}, ports: [{port: 80, targetPort: http}]}
---
apiVersion: v1
kind: Pod
metadata: {name: guarded, labels: {app: guarded}}
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - name: main
      image: balsa.local/busybox:1
      command: [httpd, -f, -p, "8080"]
      ports: [{name: http, containerPort: 8080}]
      readinessProbe: {tcpSocket: {port: http}, periodSeconds: 1}
---
apiVersion: v1
kind: Pod
metadata: {name: visitor, labels: {app: visitor, role: friend}}
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - name: main
      image: balsa.local/busybox:1
      command: [sh, -c, "nc -w 1 $KUBERNETES_SERVICE_HOST 443 -e true && echo open || echo shut; exec sleep 3600"]
