# Images may change; the node and the command may not.
apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  nodeName: elsewhere
  containers: [{name: web, image: "nginx:2", command: [sh]}]
---
apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  nodeName: here
  containers: [{name: web, image: "nginx:1"}]
#! spec: Forbidden: pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)
#|   spec.containers
#|   spec.nodeName
