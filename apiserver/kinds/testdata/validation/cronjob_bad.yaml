apiVersion: batch/v1
kind: CronJob
metadata: {name: nightly}
spec:
  schedule: "every night"
  timeZone: Nowhere/At_All
  concurrencyPolicy: Maybe
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers: [{name: job, image: busybox}]
#! spec.concurrencyPolicy: Unsupported value: "Maybe": supported values: "Allow", "Forbid", "Replace"
#! spec.schedule: Invalid value: "every night": expected exactly 5 fields, found 2: [every night]
#! spec.timeZone: Invalid value: "Nowhere/At_All": unknown time zone Nowhere/At_All
