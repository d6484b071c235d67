#!/bin/bash
# The checks of an operator framework. The program takes an identity, and `elect` if it shall take part in leader election.
#
# It prints "started". For each Widget in NAMESPACE, it keeps a ConfigMap of the same name with the Widget's size, which the Widget owns.
# It then prints "reconciled", and writes the size and its identity to the status. It prints "finalized NAME" before a Widget is removed.

# widget NAME SIZE
widget() { put "{apiVersion: example.com/v1, kind: Widget, metadata: {name: $1}, spec: {size: $2}}"; }

# reconciled NAME SIZE IDENTITY
reconciled() {
  eventually 0 "^$2 $3\$" field "widget/$1" '{.status.size} {.status.operator}'
  says "^$2 Widget\$" field "configmap/$1" '{.data.size} {.metadata.ownerReferences[0].kind}'
}

# removed NAME: by the operator `first`.
removed() {
  eventually 1 NotFound kubectl get "widget/$1"
  says "finalized $1" cat first.out
  eventually 1 NotFound kubectl get "configmap/$1"
}

check_operator() {
  widget old 1
  background first first
  reconciled old 1 first
  widget new 1
  reconciled new 1 first
  widget new 2
  reconciled new 2 first
  kubectl delete widget new --wait=false
  removed new
}

check_operator_restart() {
  background first first
  local operator=$!
  widget one 1
  reconciled one 1 first

  echo "== the server stops cleanly, and the operator reconnects"
  restart_server TERM
  widget one 2
  reconciled one 2 first

  echo "== the server is killed, and the paused operator misses changes on both sides of the restart"
  kill -STOP "$operator"
  widget two 1
  restart_server KILL
  kubectl delete widget one --wait=false
  kill -CONT "$operator"
  reconciled two 1 first
  removed one
}

# A client that needs objects for its election replaces this.
prepare_election() { :; }

check_operator_failover() {
  prepare_election
  background first first elect
  local first=$!
  widget one 1
  reconciled one 1 first
  background second second elect
  eventually 0 started cat second.out
  outlast_a_lease
  widget one 2
  reconciled one 2 first
  omits reconciled cat second.out

  kill -KILL "$first"
  widget one 3
  reconciled one 3 second
}
