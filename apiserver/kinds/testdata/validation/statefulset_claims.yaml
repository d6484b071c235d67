# Claim templates are volumes of the pods, also in the place of a volume of the same name.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      hostname: Not.A.Label
      containers:
      - name: main
        image: x
        volumeMounts: [{name: data, mountPath: /data}, {name: own, mountPath: /own}, {name: none, mountPath: /none}]
      volumes: [{name: own, emptyDir: {}}, {name: data, emptyDir: {}}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
#! spec.template.spec.containers[0].volumeMounts[2].name: Not found: "none"
