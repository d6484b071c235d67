apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: nginx}]}
#! spec.selector: Required value
#! spec.template.metadata.labels: Invalid value: {"app":"web"}: `selector` does not match template `labels`
