apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: deny, labels: {step: deny}}
spec:
  podSelector:
    matchLabels: {run: w1}
  policyTypes: [Ingress]
---
apiVersion: cilium.io/v2
kind: CiliumNetworkPolicy
metadata: {name: allow, labels: {step: allow}}
spec:
  endpointSelector:
    matchLabels: {run: w1}
  ingress:
    - fromEndpoints:
        - matchLabels: {run: m1}
