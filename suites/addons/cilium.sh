#!/usr/bin/env bash
# Helm installs Cilium's chart as the network of a new cluster. Pods meet through its tunnel, and it enforces network policies.

CILIUM=github.com/cilium/cilium@v1.20.6
LLVM=19
# shellcheck disable=SC2034
PATIENCE=600

# In Cilium's own module, because it does not compile with the conformance suite's client-go.
build_programs() {
  cp -r --no-preserve=mode "$(sources $CILIUM)" "$SCRATCH/cilium"
  cd "$SCRATCH/cilium" || return
  # The lab's machines share this machine's kernel, and one of these settings cannot be undone without a reboot.
  sed -i '/{Name: \[\]string{"kernel", /d' pkg/datapath/loader/base.go
  if grep unprivileged_bpf_disabled pkg/datapath/loader/base.go; then return 1; fi
  program cilium/cilium-agent ./daemon
  program cilium/cilium-operator-generic ./operator -tags ipam_provider_operator
  program cilium/cilium-dbg ./cilium-dbg
  program cilium/cilium-cni ./plugins/cilium-cni
  program cilium/cilium-sysctlfix ./tools/sysctlfix
  program cilium/cilium-health-responder ./cilium-health/responder
}

# The agent compiles its BPF programs, with a newer clang than Debian's default. It is not installed, because bindgen would use it.
add_clang() {
  local package
  cd "$SCRATCH" || return
  apt-get -qq download {clang-,libclang-cpp,libllvm}$LLVM libclang-common-$LLVM-dev
  for package in ./*.deb; do dpkg-deb -x "$package" "$ROOT"; done
  ln -s clang-$LLVM "$ROOT/usr/bin/clang"
  ldd "$ROOT"/usr/lib/*/libLLVM.so.$LLVM* | grep -oP '/\S+(?= \()' | sort -u | xargs cp --dereference --parents -t "$ROOT"
}

build() {
  local source
  source=$(sources $CILIUM)
  build_helm
  build_programs
  image "quay.io/cilium/operator-generic:${CILIUM#*@}" 0
  install -Dt "$ROOT/usr/bin" "$WORK/bin/cilium/cilium-operator-generic"
  image "quay.io/cilium/cilium:${CILIUM#*@}" 0
  install -Dt "$ROOT/usr/bin" "$WORK"/bin/cilium/cilium-{agent,dbg,sysctlfix,health-responder}
  install -Dt "$ROOT/opt/cni/bin" "$WORK/bin/cilium/cilium-cni"
  install -Dt "$ROOT/cni" /usr/lib/cni/loopback
  install -t "$ROOT" "$source"/{images/cilium/init-container.sh,plugins/cilium-cni/{install-plugin,cni-uninstall}.sh}
  mkdir -p "$ROOT"/{tmp,run,var/lib/cilium}
  ln -s /run "$ROOT/var/run"
  cp -r --no-preserve=mode "$source/bpf" "$ROOT/var/lib/cilium"
  add_from_host /bin/bash /usr/bin/{env,mount,nsenter} /usr/sbin/ip /usr/sbin/ip{,6}tables{,-restore,-save} /usr/lib/*/xtables/*.so
  add_clang
}

# agent MACHINE ARGUMENT...: runs cilium-dbg in the machine's agent.
agent() {
  kubectl -n kube-system exec -c cilium-agent "$(kubectl -n kube-system get pods -l k8s-app=cilium --field-selector "spec.nodeName=$1" -o name)" \
    -- cilium-dbg "${@:2}"
}

# Prints the packets that w1's agent has dropped, after a request from m1.
drops() {
  kubectl exec m1 -- sh -c 'timeout 3 wget -qO- http://w1 || echo no answer'
  agent w1 bpf metrics list
}

enforces_policies() {
  kubectl apply -f "$SUITE/files/cilium-policies.yaml" -l step=deny
  says 'no answer' drops
  says 'Policy denied' drops
  reaches w1 m1
  kubectl apply -f "$SUITE/files/cilium-policies.yaml" -l step=allow
  reaches m1 w1
  says True kubectl get ciliumnetworkpolicy allow
}

check() {
  local cgroups
  cgroups=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET)
  start_cluster --pod-network external
  helm install cilium "$(sources $CILIUM)/install/kubernetes/cilium" -n kube-system -f "$SUITE/files/cilium.yaml" \
    --set "cgroup.hostRoot=$cgroups" --timeout "${PATIENCE}s"
  web m1
  web w1
  # Cilium translates the addresses of Services itself, also that of the built-in DNS.
  reaches m1 w1
  reaches w1 m1
  says ready kubectl get ciliumendpoint w1
  says '2/2 reachable' agent m1 status
  enforces_policies
  # After a reboot, the pod needs Cilium's agent, which is a pod too.
  power_off w1
  power_on w1
  start w1 up
  reaches m1 w1
  kubectl delete pod w1 --grace-period=1
  says NotFound kubectl get ciliumendpoint w1
  on m1 "$BALSA" status
}
