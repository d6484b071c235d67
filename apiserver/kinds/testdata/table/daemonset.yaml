apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent, creationTimestamp: "2026-01-01T00:00:00Z"}
spec:
  selector: {matchLabels: {app: agent}}
  template: {spec: {nodeSelector: {disk: ssd}, containers: [{name: agent, image: "agent:1"}]}}
status: {desiredNumberScheduled: 3, currentNumberScheduled: 3, numberReady: 1, updatedNumberScheduled: 3, numberAvailable: 1}
#! Name: agent
#! Desired: 3
#! Current: 3
#! Ready: 1
#! Up-to-date: 3
#! Available: 1
#! Node Selector: disk=ssd
#! Age: 10m
#! Containers: agent
#! Images: agent:1
#! Selector: app=agent
