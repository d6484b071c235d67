#!/bin/bash
# Follows docs/how-to/experiments.md, but with the machine's etcd in place of its image.
host_program etcd
# shellcheck disable=SC2154
sed "s|image: .*/etcd:.*|image: balsa.local/busybox:1|; s|- etcd$|- $program|; s|volumes: \[|&$volumes|; s|volumeMounts: \[|&$mounts|" "$ROOT/examples/chaos/etcd.yaml" | kubectl apply -f -
kubectl rollout status statefulset/etcd
check() { kubectl logs deployment/etcd-client | balsa chaos check -; }

says 'OK.*packets dropped.*statefulset/etcd was ready' balsa chaos run "$ROOT/examples/chaos/etcd-partition.yaml"
says 'OK.*registers: holds' check

kubectl set env deployment/etcd-client SERIALIZABLE=true
kubectl rollout status deployment/etcd-client
says OK balsa chaos run "$ROOT/examples/chaos/etcd-partition.yaml"
exits 1 'VIOLATED.*no order' check
