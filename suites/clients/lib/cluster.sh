#!/bin/bash
# Operates the cluster on the lab's machine, and gives each check a namespace.
#
# The "server" is the process that serves the API: all of `balsa up`, or kube-apiserver on etcd.
# Balsa's controllers, scheduler and node agent run in both cases, and the clients always get the kubeconfig that Balsa wrote.

export KUBECONFIG=/var/lib/balsa/kubeconfig
# The machine's own folder, which the lab removes.
SCRATCH=/run/balsa
SERVER_PID=$SCRATCH/server.pid

kubectl() { command kubectl --cache-dir "$SCRATCH/kubectl" --request-timeout 30s ${NAMESPACE:+--namespace "$NAMESPACE"} "$@"; }

# daemon NAME COMMAND...: starts a process that outlives this script, and prints its id.
daemon() {
  setsid "${@:2}" >>"$LOGS/$1.log" 2>&1 </dev/null &
  echo $!
}

start_cluster() {
  rm -f "$LOGS"/{server,etcd,components}.log
  ip route replace default dev eth0
  if [ -n "${UPSTREAM:-}" ]; then start_upstream; else start_server; fi
  eventually 0 'condition met' kubectl wait --for=condition=Ready node/m1 --timeout=5s
  kubectl apply --filename "$SUITE/lib/widgets.yaml"
  eventually 0 '' kubectl get widgets
}

start_upstream() {
  local flags
  "$BALSA" up --no-start
  mapfile -t flags < <("$BALSA" up --print-flags store)
  daemon etcd etcd "${flags[@]}"
  "$BALSA" up --print-flags apiserver >"$SCRATCH/apiserver.flags"
  start_server
  # The rights that Balsa's own API server gives to these components.
  kubectl apply --filename "$SUITE/../../examples/stock-apiserver.yaml" --filename "$SUITE/../../examples/network-policy-rights.yaml"
  daemon components "$BALSA" up --only controllers,scheduler,nodeagent
}

start_server() {
  local command=("$BALSA" up)
  if [ -n "${UPSTREAM:-}" ]; then
    # By default, it waits a minute for open watches when it stops.
    command=("$UPSTREAM" --shutdown-watch-termination-grace-period=2s)
    mapfile -t -O 2 command <"$SCRATCH/apiserver.flags"
  fi
  (daemon server "${command[@]}") >"$SERVER_PID"
  eventually 0 '^ok' kubectl get --raw /readyz
}

server_runs() { kill -0 "$(<"$SERVER_PID")"; }

# restart_server SIGNAL
restart_server() {
  kill "-$1" "$(<"$SERVER_PID")"
  eventually 1 '' server_runs
  start_server
}

enter_namespace() {
  # An earlier check may have failed halfway through a restart.
  server_runs || start_server
  export HOME=$SCRATCH/$NAMESPACE TMPDIR=$SCRATCH/$NAMESPACE LANG=C.UTF-8
  mkdir "$HOME"
  cd "$HOME" || exit
  kubectl create namespace "$NAMESPACE"
}

# Stops the check's programs, and copies their output to the log.
leave_namespace() {
  jobs -p | xargs -r kill -KILL 2>/dev/null || true
  find . -maxdepth 1 \( -name '*.out' -o -name '*.err' \) -exec tail --verbose --lines 60 {} +
  kubectl delete namespace "$NAMESPACE" --wait=false
}

# background NAME ARGUMENT...: starts the client's program, with its output in NAME.out and NAME.err. Its id is $!.
background() { "${PROGRAM[@]}" "${@:2}" >"$1.out" 2>"$1.err" & }

run_program() { timeout --foreground --verbose 3m "${PROGRAM[@]}" "$@"; }

# client ARGUMENT...: runs the client's program to its end. A client.sh may replace this.
client() { run_program "$@"; }

# put YAML: without the first line, kubectl would take a leading brace for JSON.
put() { printf -- '---\n%s\n' "$1" | kubectl apply --server-side --filename -; }

# field OBJECT JSONPATH
field() { kubectl get "$1" --show-managed-fields --output "jsonpath=$2"; }

start_pod() {
  # Pods are refused until the namespace has its ServiceAccount.
  eventually 0 '' kubectl apply --filename "$SUITE/lib/pod.yaml"
  eventually 0 'condition met' kubectl wait --for=condition=Ready pod/web --timeout=5s
}

in_pod() { kubectl exec web -- sh -c "$1"; }
