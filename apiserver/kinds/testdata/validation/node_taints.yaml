apiVersion: v1
kind: Node
metadata: {name: n1}
spec:
  taints:
  - {key: a, effect: NoSchedule}
  - {key: a, effect: NoSchedule}
  - {key: b, effect: Never}
#! metadata.taints[1]: Duplicate value: {"effect":"NoSchedule","key":"a"}: taints must be unique by key and effect pair
#! metadata.taints[2].effect: Unsupported value: "Never": supported values: "NoSchedule", "PreferNoSchedule", "NoExecute"
