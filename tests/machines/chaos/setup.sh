#!/bin/bash
eventually 0 '' kubectl get serviceaccount default
kubectl label namespace default chaos.balsa.local/allow=true
for place in web:m1 client:w1 other:w1; do
  kubectl apply -f - <<END
apiVersion: v1
kind: Pod
metadata: {name: ${place%:*}, labels: {app: ${place%:*}}}
spec:
  nodeName: ${place#*:}
  volumes: [{name: small, emptyDir: {medium: Memory, sizeLimit: 4Mi}}, {name: shared, emptyDir: {}}]
  containers:
    - name: main
      image: balsa.local/busybox:1
      command: [sh, -c, 'cd /shared; echo hello >index.html; head -c 500000 /dev/zero >large; exec httpd -f']
      resources: {requests: {cpu: 100m}, limits: {memory: 100Mi}}
      volumeMounts: [{name: small, mountPath: /small}, {name: shared, mountPath: /shared}]
END
done
kubectl expose pod web --port 80
kubectl wait --for condition=Ready pods --all --timeout 2m
eventually 0 hello fetch
eventually 0 '' kubectl get chaos

kubectl get pod web -o 'jsonpath={.metadata.uid}' >uid
kubectl get pod web -o 'jsonpath={.status.podIP}' >web
kubectl get pod web -o 'jsonpath={.status.podIPs[1].ip}' >web6
kubectl get pod client -o 'jsonpath={.status.podIP}' >client
own=$(inside web 'stat -Lc %i /proc/self/ns/net')
stat -c '%i %n' /run/netns/* | sed -n "s/^$own //p" >netns
traces >clean
