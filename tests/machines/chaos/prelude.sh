#!/bin/bash
export KUBECONFIG=/var/lib/balsa/kubeconfig
cd || exit

# manifest FAULTS [FIELDS]: FIELDS are further ones of the spec.
manifest() { printf 'apiVersion: chaos.balsa.local/v1\nkind: Experiment\nmetadata: {name: test}\nspec: {settle: 0s, faults: [%s], %s}\n' "$1" "${2:-}"; }
run() { manifest "$1" "${2:-}" | balsa chaos run - "${@:3}"; }
exits() { matches "$@" || die "$@"; }

# Starts the experiment "test", and returns when all its faults are in force.
begin() {
  kubectl delete experiment test --ignore-not-found
  manifest "$@" | kubectl apply -f -
  eventually 0 '^(true ?)+$' kubectl get experiment test -o 'jsonpath={.status.faults[*].inForce}'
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
  nsenter --net="$(<netns)" sh -c 'nft list tables | grep -v mangle; iptables -t mangle -S; ip6tables -t mangle -S; cat /proc/net/netfilter/nfnetlink_queue'
  find /sys/fs/cgroup -path "*$(<uid)*" \( -name freezer.state -o -name cgroup.events \) -exec cat {} + 2>/dev/null | sort
  find /var/lib/balsa/node/faults -type f 2>/dev/null || true
  pgrep -x -r D,R,S,T balsa-fault || true
}
differences() { traces | diff clean -; }
is_clean() { eventually 0 '' differences; }
