#!/usr/bin/env bash
# A RuntimeClass runs pods in gVisor: first with its own runsc and no settings, then with Debian's as the manual describes.

GVISOR=gvisor.dev/gvisor@v0.0.0-20260224225140-573d5e7127a8

build() {
  apt-get -qq download runsc
  dpkg-deb -x runsc_*.deb debian
  cp -r --no-preserve=mode "$(sources $GVISOR)" gvisor
  cd gvisor || return
  # The shim does not ask for a lower OOM score, because root in a container may lack CAP_SYS_RESOURCE.
  sed -i "s/oomScoreMaxKillable = -999/oomScoreMaxKillable = $(</proc/self/oom_score_adj)/" pkg/shim/v1/service.go
  program gvisor/containerd-shim-runsc-v1 ./shim
  # Its functions with a fixed stack need the optimizer.
  program gvisor/runsc ./runsc -gcflags=gvisor.dev/...=-dwarf=false
}

# Leaves w1 down, and the pod `sandboxed` to be started again.
use_gvisor() {
  kubectl apply -f "$SUITE/files/runsc.yaml"
  reaches m1 sandboxed
  reaches sandboxed m1
  says gVisor kubectl logs sandboxed
  says default kubectl exec sandboxed -- cat /var/run/secrets/kubernetes.io/serviceaccount/namespace
  says Mi kubectl top pod sandboxed
  says 'Failed 7' kubectl get pod once -o 'jsonpath={.status.phase} {..terminated.exitCode}'
  kubectl delete pod once --timeout="${PATIENCE}s"
  on w1 cmp "$(type -P runsc)" "/proc/$(on w1 pgrep -of ^runsc-sandbox)/exe"
  on w1 "$BALSA" down
  says 'all stopped' on w1 sh -c 'pgrep -af "runs[c]" || echo all stopped'
}

check() {
  PATH=$WORK/bin/gvisor:$PATH
  start_cluster
  web m1
  use_gvisor

  PATH=$SCRATCH/debian/usr/bin:$PATH
  printf '[runsc_config]\nnetwork = "host"\n' >settings.toml
  on w1 install "$PWD/settings.toml" /etc/runsc.toml
  on w1 install -D "$SUITE/files/runsc.toml" /var/lib/balsa/node/runtime/conf.d/runsc.toml
  start w1 up
  use_gvisor
}
