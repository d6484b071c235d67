apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: a/b}
roleRef: {kind: Policy, name: ""}
subjects: [{kind: Robot, name: r}]
#! metadata.name: Invalid value: "a/b": may not contain '/'
#! roleRef.kind: Unsupported value: "Policy": supported values: "Role", "ClusterRole"
#! roleRef.name: Required value
#! subjects[0].kind: Unsupported value: "Robot": supported values: "ServiceAccount", "User", "Group"
