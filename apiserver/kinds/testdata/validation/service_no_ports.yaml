apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: NodePort, clusterIP: None}
#! spec.clusterIPs[0]: Invalid value: "None": may not be set to 'None' for NodePort services
