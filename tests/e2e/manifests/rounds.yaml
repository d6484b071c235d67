# The init container counts the rounds in an environment file, and the main container fails in the first.
apiVersion: v1
kind: Pod
metadata: { name: rounds }
spec:
  restartPolicy: Never
  initContainers:
    - name: count
      image: balsa.local/busybox:1
      command: [sh, -c, "echo >> /work/n; echo \"ROUND='`wc -l < /work/n`'\" > /work/env"]
      volumeMounts: [{ name: work, mountPath: /work }]
  containers:
    - name: main
      image: balsa.local/busybox:1
      command: [sh, -c, "test $ROUND = 2 || exit 42"]
      env: [{ name: ROUND, valueFrom: { fileKeyRef: { volumeName: work, path: env, key: ROUND } } }]
      restartPolicy: Never
      restartPolicyRules: [{ action: RestartAllContainers, exitCodes: { operator: In, values: [42] } }]
  volumes: [{ name: work, emptyDir: {} }]
