apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web}
spec:
  podSelector: {matchExpressions: [{key: app, operator: Like}]}
  ingress:
  - from: [{}, {ipBlock: {cidr: 10.0.0.0}}]
#! spec.podSelector.matchExpressions[0].operator: Invalid value: "Like": not a valid selector operator
#! spec.ingress[0].from[0]: Required value: must specify a peer
#! spec.ingress[0].from[1].ipBlock.cidr: Invalid value: "10.0.0.0": must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)
