# The rights that `balsa nodeagent` needs to enforce NetworkPolicy on a stock kube-apiserver. Balsa's API server needs none of this.
# They let every node read the specs of all pods, including the values of environment variables.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "balsa:network-policy"}
rules:
  - {apiGroups: [""], resources: [pods, namespaces], verbs: [list, watch]}
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "balsa:network-policy"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "balsa:network-policy"}
subjects:
  - {apiGroup: rbac.authorization.k8s.io, kind: Group, name: "system:nodes"}
