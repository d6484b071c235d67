# A job's pods end: restartPolicy Always is not for them.
apiVersion: batch/v1
kind: Job
metadata: {name: once}
spec:
  parallelism: -1
  completionMode: Indexed
  manualSelector: true
  selector: {matchLabels: {app: once}}
  template:
    metadata: {labels: {app: once}}
    spec: {containers: [{name: once, image: busybox}]}
#! spec.parallelism: Invalid value: -1: must be greater than or equal to 0
#! spec.completions: Required value: when completion mode is Indexed
#! spec.template.spec.restartPolicy: Required value: valid values: "OnFailure", "Never"
