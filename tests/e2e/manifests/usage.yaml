apiVersion: v1
kind: ServiceAccount
metadata: { name: scraper }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: scraper }
rules: [{ apiGroups: [""], resources: [nodes/metrics], verbs: [get] }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: scraper }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: scraper }
subjects: [{ kind: ServiceAccount, name: scraper, namespace: default }]
---
apiVersion: v1
kind: Pod
metadata: { name: measured }
spec:
  serviceAccountName: scraper
  terminationGracePeriodSeconds: 1
  securityContext: { runAsUser: 1000 }
  containers:
    - name: main
      image: balsa.local/busybox:1
      command: [sh, -c, "echo hello; head -c 100000 /dev/zero > /work/file; touch $MARK; sleep 1000"]
      env: [{ name: MARK, value: /work/ready }]
      readinessProbe: { exec: { command: [ls, $(MARK)] }, periodSeconds: 1, timeoutSeconds: 30 }
      resources: { limits: { memory: 64Mi } }
      volumeMounts: [{ name: work, mountPath: /work }, { name: data, mountPath: /data }]
  volumes:
    - { name: work, emptyDir: {} }
    - name: data
      ephemeral:
        volumeClaimTemplate:
          spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } }
