apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: readers, creationTimestamp: "2026-01-01T00:00:00Z"}
roleRef: {kind: ClusterRole, name: view}
subjects: [{kind: User, name: jane}, {kind: ServiceAccount, namespace: ci, name: builder}]
#! Name: readers
#! Role: ClusterRole/view
#! Age: 10m
#! Users: jane
#! Groups:
#! ServiceAccounts: ci/builder
