#!/usr/bin/env bash
# Flannel is applied to a running cluster. The cluster switches to it as `balsa status` advises, and pods meet through its tunnel.

FLANNEL=github.com/flannel-io/flannel@v0.28.11
MANIFEST=$(sources $FLANNEL)/Documentation/kube-flannel.yml

build() {
  module $FLANNEL
  # Without the backends that need a cloud's SDK or a C compiler.
  grep -vE 'backend/(tencentvpc|udp)' "$(sources $FLANNEL)/main.go" >main.go
  program flanneld main.go
  program install-conf ${FLANNEL%@*}/cmd/install_conf
  image "$(image_in "$MANIFEST" flannel)" 0
  add /opt/bin/flanneld
  add /opt/bin/install-conf
  add_from_host /usr/sbin/ip{,6}tables{,-restore,-save} /usr/lib/*/xtables/*.so
  image "$(image_in "$MANIFEST" flannel-cni-plugin)" 0
  install "$SUITE/files/flannel-plugin" "$ROOT/flannel"
}

check() {
  local machine
  start_cluster
  web m1
  web w1
  kubectl apply -f "$MANIFEST"
  says 'w1: /etc/cni/net.d/10-flannel.conflist' on m1 "$BALSA" status
  for machine in m1 w1; do
    on $machine "$BALSA" down
    start $machine up --pod-network external
  done
  rolled_out kube-flannel daemonset/kube-flannel-ds
  reaches m1 w1
  reaches w1 m1
  says 'dev flannel.1' on m1 ip route get "$(kubectl get pod w1 -o 'jsonpath={.status.podIP}')"
  on m1 "$BALSA" status
}
