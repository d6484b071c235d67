apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web, creationTimestamp: "2026-01-01T00:00:00Z"}
spec:
  minReplicas: 1
  maxReplicas: 5
  scaleTargetRef: {kind: Deployment, name: web}
  metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 80}}}]
status: {currentReplicas: 2}
#! Name: web
#! Reference: Deployment/web
#! Targets: cpu: <unknown>/80%
#! MinPods: 1
#! MaxPods: 5
#! Replicas: 2
#! Age: 10m
