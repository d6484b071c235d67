apiVersion: v1
kind: Pod
metadata: {name: empty}
spec: {}
#! spec.containers: Required value
