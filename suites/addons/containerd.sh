#!/usr/bin/env bash
# Both nodes run on containerd 2, which the agent finds on its PATH.

CONTAINERD=github.com/containerd/containerd/v2@v2.3.7

build() {
  local name
  module $CONTAINERD 'github.com/containerd/'
  for name in containerd containerd-shim-runc-v2 ctr; do
    program containerd-2/$name ${CONTAINERD%@*}/cmd/$name -tags no_btrfs,no_devmapper,no_zfs,no_tracing
  done
}

check() {
  PATH=$WORK/bin/containerd-2:$PATH
  start_cluster
  says containerd://2. kubectl get node w1 -o wide
  web m1
  web w1
  reaches m1 w1
  kubectl create job once --image=balsa.local/busybox:1 -- echo finished
  says Complete kubectl get job once
  says finished kubectl logs job/once
  on w1 "$BALSA" down
  start w1 up
  reaches m1 w1
}
