apiVersion: apps/v1
kind: StatefulSet
metadata: { name: diary }
spec:
  selector: { matchLabels: { app: diary } }
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Delete }
  template:
    metadata: { labels: { app: diary } }
    spec:
      terminationGracePeriodSeconds: 1
      securityContext: { runAsUser: 1000, fsGroup: 2000 }
      containers:
        - name: main
          image: balsa.local/busybox:1
          command: [sleep, "1000"]
          volumeMounts:
            - { name: data, mountPath: /data, subPath: inner }
            - { name: scratch, mountPath: /scratch }
            - { name: tools, mountPath: /tools }
      volumes:
        - { name: tools, image: { reference: "balsa.local/busybox:1" } }
        - name: scratch
          ephemeral:
            volumeClaimTemplate:
              spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } }
  volumeClaimTemplates:
    - metadata: { name: data }
      # As on k3s, this class ignores the size.
      spec: { storageClassName: local-path, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Pi } } }
