apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {minAvailable: 50, maxUnavailable: 120%}
#! spec: Invalid value: {"maxUnavailable":"120%","minAvailable":50}: minAvailable and maxUnavailable cannot be both set
#! spec.maxUnavailable: Invalid value: "120%": must not be greater than 100%
