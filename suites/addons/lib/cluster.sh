#!/usr/bin/env bash
# Operates the machines: the control plane m1 and the worker w1, unless a script sets MACHINES.

export KUBECONFIG=/var/lib/balsa/kubeconfig
PATIENCE=240
MACHINES=(m1 w1)
# The control plane on which kubectl and Helm run.
ADMIN=m1
# The first process of each machine that has power.
declare -A INIT

# on MACHINE COMMAND...
on() { HOME=$SCRATCH nsenter --target="${INIT[$1]}" --net --mount --pid --uts -- "${@:2}"; }

kubectl() { on "$ADMIN" "$WORK/bin/kubectl" "$@"; }
helm() { on "$ADMIN" "$WORK/bin/helm" "$@" --wait; }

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

# differs OLD COMMAND...: prints "changed" if the command succeeds and prints something else.
differs() {
  local new
  new=$("${@:2}") && [ -n "$new" ] && [ "$new" != "$1" ] && echo "changed to $new"
}

# address MACHINE
address() {
  local index
  for index in "${!MACHINES[@]}"; do
    if [ "${MACHINES[index]}" = "$1" ]; then echo "10.214.0.$((index + 1))"; return; fi
  done
  echo "there is no machine \"$1\"" >&2
  return 1
}

# power_on MACHINE: boots it, but does not start Balsa.
power_on() {
  local address
  address=$(address "$1")
  echo "on $1 ${address##*.}" >&"$RUNNER"
  read -r -u "$RUNNER" "INIT[$1]"
  # Manifests write to /etc/cni and /opt/cni, so each machine gets its own /etc and /opt.
  on "$1" sh -ec '
    ip route replace default dev eth0
    for top in etc opt; do
      mkdir /run/$top-upper /run/$top-work
      mount -t overlay overlay -o lowerdir=/$top,upperdir=/run/$top-upper,workdir=/run/$top-work /$top
    done
    for own in /etc/balsa /etc/cni /opt/cni; do mkdir -p $own; mount -t tmpfs own $own; done
    rm -f /etc/resolv.conf; echo "search cluster.local" >/etc/resolv.conf'
}

# power_off MACHINE: kills all its processes. Its files stay, also those that it has not synced.
power_off() {
  # First, so that the kernel cannot tell the peers that the connections are closed.
  on "$1" ip link delete eth0
  echo "off $1" >&"$RUNNER"
  read -r -u "$RUNNER"
  unset "INIT[$1]"
}

# cut_off MACHINE: drops all packets between it and the others, including those of its pods.
cut_off() {
  on "$1" nft 'table inet cut {
    chain incoming { type filter hook prerouting priority -500; iifname eth0 drop; }
    chain outgoing { type filter hook postrouting priority 500; oifname eth0 drop; }
  }'
}

reconnect() { on "$1" nft delete table inet cut; }

# start MACHINE ARGUMENT...: starts balsa, and waits until it is ready.
start() {
  local log=$LOGS/$1-$SECONDS.log
  on "$1" "$BALSA" "${@:2}" >"$log" 2>&1 </dev/null &
  says ' is up after ' cat "$log"
}

# join_cluster MACHINE [TOKEN-FLAG...]
join_cluster() {
  local line
  read -ra line < <(on m1 "$BALSA" token create "${@:2}" | grep -oP 'balsa \Kjoin .*--token.*')
  start "$1" "${line[@]}"
}

start_cluster() {
  start m1 up "$@"
  join_cluster w1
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
