# Apply this on a stock kube-apiserver before Balsa's node agents join. The agent contains the service proxy, so nodes need
# the rights of kube-proxy.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: balsa:node-proxier
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:node-proxier
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: system:nodes
---
# The agent's DNS server reads one ConfigMap.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: "balsa:node-dns", namespace: kube-system }
rules:
  - { apiGroups: [""], resources: [configmaps], resourceNames: [coredns-custom], verbs: [list, watch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: "balsa:node-dns", namespace: kube-system }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: "balsa:node-dns" }
subjects:
  - { apiGroup: rbac.authorization.k8s.io, kind: Group, name: "system:nodes" }
---
# The rest is for `balsa cloud-controllers --use-service-account-credentials`.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: "balsa:cloud-controllers" }
rules:
  - { apiGroups: [""], resources: [events], verbs: [create, patch] }
  - { apiGroups: [""], resources: [nodes, services], verbs: [get, list, watch] }
  - { apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create] }
  - { apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], verbs: [create] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: "balsa:cloud-controllers" }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "balsa:cloud-controllers" }
subjects:
  - { kind: User, name: "system:cloud-controller-manager" }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: "balsa:cloud-controllers", namespace: kube-system }
rules:
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create] }
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, update], resourceNames: [cloud-controller-manager] }
  - { apiGroups: [""], resources: [configmaps], verbs: [get, list, watch], resourceNames: [extension-apiserver-authentication] }
  - { apiGroups: [""], resources: [serviceaccounts], verbs: [create] }
  - { apiGroups: [""], resources: [serviceaccounts/token], verbs: [create], resourceNames: [node-controller, route-controller, service-controller] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: "balsa:cloud-controllers", namespace: kube-system }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: "balsa:cloud-controllers" }
subjects:
  - { kind: User, name: "system:cloud-controller-manager" }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: "balsa:load-balancer-addresses" }
rules:
  - { apiGroups: [networking.k8s.io], resources: [ipaddresses], verbs: [create, delete, get, list, watch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: "balsa:load-balancer-addresses" }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "balsa:load-balancer-addresses" }
subjects:
  - { kind: User, name: "system:cloud-controller-manager" }
  - { kind: ServiceAccount, namespace: kube-system, name: service-controller }
