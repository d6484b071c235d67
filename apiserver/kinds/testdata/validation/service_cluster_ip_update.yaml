apiVersion: v1
kind: Service
metadata: {name: web}
spec: {clusterIP: 10.96.0.9, clusterIPs: [10.96.0.9], ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {clusterIP: 10.96.0.8, clusterIPs: [10.96.0.8], ports: [{port: 80}]}
#! spec.clusterIPs[0]: Invalid value: ["10.96.0.9"]: may not change once set
