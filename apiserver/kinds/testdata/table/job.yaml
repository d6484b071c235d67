apiVersion: batch/v1
kind: Job
metadata: {name: once, creationTimestamp: "2026-01-01T00:00:00Z"}
spec: {completions: 3, parallelism: 1, template: {spec: {containers: [{name: a, image: busybox}]}}}
status:
  succeeded: 3
  startTime: "2026-01-01T00:00:00Z"
  completionTime: "2026-01-01T00:02:05Z"
  conditions: [{type: Complete, status: "True"}]
#! Name: once
#! Status: Complete
#! Completions: 3/3
#! Duration: 2m5s
#! Age: 10m
#! Containers: a
#! Images: busybox
#! Selector: <none>
