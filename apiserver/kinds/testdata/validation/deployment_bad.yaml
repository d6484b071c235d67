apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: -1
  minReadySeconds: 600
  selector: {matchLabels: {app: web}}
  strategy: {rollingUpdate: {maxUnavailable: 0, maxSurge: 0%}}
  template:
    metadata: {labels: {app: other}}
    spec:
      restartPolicy: Never
      activeDeadlineSeconds: 5
      containers: [{name: web}]
#! spec.replicas: Invalid value: -1: must be greater than or equal to 0
#! spec.template.metadata.labels: Invalid value: {"app":"other"}: `selector` does not match template `labels`
#! spec.template.spec.containers[0].image: Required value
#! spec.template.spec.restartPolicy: Unsupported value: "Never": supported values: "Always"
#! spec.template.spec.activeDeadlineSeconds: Forbidden: activeDeadlineSeconds in ReplicaSet is not Supported
#! spec.strategy.rollingUpdate.maxUnavailable: Invalid value: 0: may not be 0 when `maxSurge` is 0
#! spec.progressDeadlineSeconds: Invalid value: 600: must be greater than minReadySeconds
