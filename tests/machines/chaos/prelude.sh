#!/bin/bash
export KUBECONFIG=/var/lib/balsa/kubeconfig
kind=Experiment
cd || exit

# manifest FAULTS [FIELDS]: FIELDS are further ones of the spec.
manifest() { printf 'apiVersion: chaos.balsa.local/v1\nkind: %s\nmetadata: {name: test}\nspec: {settle: 0s, faults: [%s], %s}\n' "$kind" "$1" "${2:-}"; }
run() { manifest "$1" "${2:-}" | balsa chaos run - "${@:3}"; }
exits() { matches "$@" || die "$@"; }

# Starts the experiment "test", and returns when all its faults are in force.
begin() {
  kubectl delete "$kind" test --ignore-not-found
  manifest "$@" | kubectl apply -f -
  eventually 0 '^(true ?)+$' kubectl get "$kind" test -o 'jsonpath={.status.faults[*].inForce}'
}
verdict() { exits "$1" "$2" balsa chaos report test; }
# Stops it, and expects this evidence.
end() { says stopped balsa chaos stop test; verdict 2 "the run was stopped.*$1"; is_clean; }

inside() { kubectl exec "$1" -- sh -c "$2"; }
fetch() { inside client "timeout 4 wget -qO- http://web/${1:-}"; }
between() { (($1 <= $3 && $3 <= $2)) || die "$3 is not from $1 to $2"; }
holders() { pgrep -x balsa-fault -P "$(</var/lib/balsa/balsa.pid)"; }

# Prints the rules, cgroups, processes and files that a fault in the pod "web" could leave.
traces() {
  nsenter --net="$(<netns)" sh -c 'nft list tables | grep -v mangle; tc qdisc; iptables -t mangle -S; ip6tables -t mangle -S; cat /proc/net/netfilter/nfnetlink_queue'
  find /sys/fs/cgroup -path "*$(<uid)*" \( -name freezer.state -o -name cgroup.events \) -exec cat {} + 2>/dev/null | sort
  find /var/lib/balsa/node/faults -type f 2>/dev/null || true
  pgrep -x -r D,R,S,T balsa-fault || true
}
machine_traces() {
  { nft list tables; iptables -t mangle -S; ip6tables -t mangle -S; } 2>&1 | grep balsa_chaos
  cat /proc/net/netfilter/nfnetlink_queue
  ls /var/lib/balsa/node/faults 2>/dev/null
  pgrep -l -r D,R,S,T balsa- | grep -E 'fault|guard|check' || pgrep -a -r T . || true
}
differences() { traces | diff clean -; }
is_clean() { eventually 0 '' differences; }

# Load can only lengthen a round trip, so the shortest one is compared.
shortest() { inside "$1" "ping -qc 20 -i 0.05 $(<"${2:-web}")" | sed -n 's/.* = \([0-9]*\).*/\1/p'; }
# Three points are five standard deviations.
lost() { inside "$1" "ping -qc 5000 -i 0.001 -W 1 $(<"$2")" | sed -n 's/.* \([0-9]*\)% packet loss/\1/p'; }
reaches() { inside "$1" "ping -c 1 -W 2 $(<"$2")"; }

# Sets the path of one of the machine's programs, and the volumes and mounts that give it to a pod.
host_program() {
  local file number=0
  program=$(command -v "$1") volumes='' mounts=''
  for file in "$program" $(ldd "$program" | grep -o '/[^ ]*'); do
    number=$((number + 1))
    volumes+="{name: f$number, hostPath: {path: $file}}, " mounts+="{name: f$number, mountPath: $file, readOnly: true}, "
  done
}

store() { (cd /var/lib/balsa/pki/etcd && balsactl --endpoints https://127.0.0.1:2379 --cacert ca.crt --cert peer.crt --key peer.key "$@"); }

# timeline NAMESPACE: prints the lanes of the console's timeline.
timeline() {
  : >console.log
  balsa console >>console.log 2>&1 &
  eventually 0 '(http://.*/)login\?[0-9a-f]{32}' cat console.log
  curl -sf --noproxy '*' -c cookies "${BASH_REMATCH[0]}"
  curl -s --noproxy '*' -b cookies "${BASH_REMATCH[1]}timeline?ns=$1" | grep -o 'class="lanes.*</table>'
  kill $!
}
