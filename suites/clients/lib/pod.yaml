# The pod for exec, copy, logs and port-forward. It serves 3 MB of random bytes, which take many frames of a stream.
apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - name: web
      image: balsa.local/busybox:1
      command:
        - sh
        - -ec
        - |
          mkdir -p /www /data /tmp
          head -c 3000000 /dev/urandom >/www/noise
          echo "first line"
          exec httpd -f -p 8080 -h /www
      readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
