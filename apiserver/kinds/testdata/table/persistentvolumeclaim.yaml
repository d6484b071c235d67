apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, creationTimestamp: "2026-01-01T00:00:00Z"}
spec: {volumeName: pv1, storageClassName: fast, volumeMode: Filesystem}
status: {phase: Bound, capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce]}
#! Name: data
#! Status: Bound
#! Volume: pv1
#! Capacity: 1Gi
#! Access Modes: RWO
#! StorageClass: fast
#! VolumeAttributesClass: <unset>
#! Age: 10m
#! VolumeMode: Filesystem
