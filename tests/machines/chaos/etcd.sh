#!/bin/bash
# Follows docs/how-to/experiments.md, but with the machine's etcd in place of its image.
etcd=$(command -v etcd) volumes='' mounts='' number=0
for file in "$etcd" $(ldd "$etcd" | grep -o '/[^ ]*'); do
  number=$((number + 1))
  volumes+="{name: f$number, hostPath: {path: $file}}, " mounts+="{name: f$number, mountPath: $file, readOnly: true}, "
done
sed "s|image: .*/etcd:.*|image: balsa.local/busybox:1|; s|- etcd$|- $etcd|; s|volumes: \[|&$volumes|; s|volumeMounts: \[|&$mounts|" "$ROOT/examples/chaos/etcd.yaml" | kubectl apply -f -
kubectl rollout status statefulset/etcd
check() { kubectl logs deployment/etcd-client | balsa chaos check -; }

says 'OK.*packets dropped.*statefulset/etcd was ready' balsa chaos run "$ROOT/examples/chaos/etcd-partition.yaml"
says 'OK.*registers: holds' check

kubectl set env deployment/etcd-client SERIALIZABLE=true
kubectl rollout status deployment/etcd-client
says OK balsa chaos run "$ROOT/examples/chaos/etcd-partition.yaml"
exits 1 'VIOLATED.*no order' check
