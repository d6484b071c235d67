apiVersion: apps/v1
kind: Deployment
metadata:
  name: greeter
spec:
  selector:
    matchLabels: { app: greeter }
  template:
    metadata:
      labels: { app: greeter }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: main
        image: balsa.local/busybox:1
        command: [sh, -c, "echo {{ .Values.word }}; exec sleep 3600"]
{{- range list "pre-install" "pre-upgrade" "post-rollback" "post-delete" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ . }}
  annotations:
    helm.sh/hook: {{ . }}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: main
        image: balsa.local/busybox:1
        command: [sh, -c, "echo hook for {{ $.Values.word }}; test {{ $.Values.word }} != bad"]
{{- end }}
