apiVersion: batch/v1
kind: CronJob
metadata: {name: nightly, creationTimestamp: "2026-01-01T00:00:00Z"}
spec: {schedule: "0 3 * * *", suspend: false, jobTemplate: {spec: {template: {spec: {containers: [{name: a, image: busybox}]}}}}}
status: {lastScheduleTime: "2026-01-01T00:08:00Z"}
#! Name: nightly
#! Schedule: 0 3 * * *
#! Timezone: <none>
#! Suspend: False
#! Active: 0
#! Last Schedule: 2m
#! Age: 10m
#! Containers: a
#! Images: busybox
#! Selector: <none>
