#!/usr/bin/env bash
# Operates the control plane m1 and the worker w1.

export KUBECONFIG=/var/lib/balsa/kubeconfig
PATIENCE=240

# on MACHINE COMMAND...
on() {
  local init=INIT_$1
  HOME=$SCRATCH nsenter --target="${!init}" --net --mount --pid --uts -- "${@:2}"
}

kubectl() { on m1 "$WORK/bin/kubectl" "$@"; }
helm() { on m1 "$WORK/bin/helm" "$@" --wait; }

# says TEXT COMMAND...: waits until the command prints the text.
says() {
  local end=$((SECONDS + PATIENCE)) output
  until output=$("${@:2}" 2>&1 || true); [[ $output == *"$1"* ]]; do
    if ((SECONDS > end)); then
      printf '%s did not print "%s", but:\n%s\n' "${*:2}" "$1" "$output" >&2
      return 1
    fi
    sleep 1
  done
}

# Manifests write to /etc/cni and /opt/cni, so each machine gets its own /etc and /opt.
prepare_machines() {
  local machine
  for machine in m1 w1; do
    on $machine sh -ec '
      ip route replace default dev eth0
      for top in etc opt; do
        mkdir /run/$top-upper /run/$top-work
        mount -t overlay overlay -o lowerdir=/$top,upperdir=/run/$top-upper,workdir=/run/$top-work /$top
      done
      for own in /etc/balsa /etc/cni /opt/cni; do mkdir -p $own; mount -t tmpfs own $own; done
      rm -f /etc/resolv.conf; echo "search cluster.local" >/etc/resolv.conf'
  done
}

# start MACHINE ARGUMENT...: starts balsa, and waits until it is ready.
start() {
  local log=$LOGS/$1-$SECONDS.log
  on "$1" "$BALSA" "${@:2}" >"$log" 2>&1 </dev/null &
  says ' is up after ' cat "$log"
}

start_cluster() {
  local line
  start m1 up "$@"
  read -ra line < <(on m1 "$BALSA" token create | grep -oP 'balsa \Kjoin .*--token.*')
  start w1 "${line[@]}"
}

# rolled_out NAMESPACE WORKLOAD
rolled_out() { kubectl -n "$1" rollout status "$2" --timeout=${PATIENCE}s; }

# web MACHINE: runs a pod and a Service there, both named like it, that serve "hello from MACHINE".
web() {
  says created kubectl run "$1" --image=balsa.local/busybox:1 --overrides="{\"spec\": {\"nodeName\": \"$1\"}}" \
    --command -- sh -c "mkdir /www; echo hello from $1 >/www/index.html; exec httpd -f -h /www"
  kubectl expose pod "$1" --port=80
  kubectl wait --for=condition=Ready pod "$1" --timeout=${PATIENCE}s
}

# reaches POD SERVICE
reaches() { says "hello from $2" kubectl exec "$1" -- timeout 5 wget -qO- "http://$2"; }

save_logs() {
  kubectl get pods,events -A -o wide --request-timeout=20s >"$LOGS/objects.log" 2>&1 || true
  tail -n 100 "$SCRATCH"/*/{pod-logs/*/*,balsa/node/runtime/containerd}/*.log >"$LOGS/pods.log" 2>&1 || true
}
