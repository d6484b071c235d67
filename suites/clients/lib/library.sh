#!/bin/bash
# The checks of a client library. kubectl makes the changes and reads the results, so each program only has these subcommands:
#
#   informer            caches the ConfigMaps with the label `watched`, and prints "cache: NAME=VALUE ..." after each event, sorted
#   apply FILE          applies the object on the server as the manager `clients`; prints the error and exits with 1 if it is refused
#   exec SCRIPT         runs it in the pod `web` with its own three streams, then prints "exit code N"
#   upload FOLDER       copies the folder's contents to /data in the pod
#   download FOLDER     copies /data from the pod to FOLDER/data
#   logs, follow        print the pod's log; `follow` keeps printing new lines
#   port-forward FILE   saves /noise from the pod's port 8080
#   elect IDENTITY      prints "started", and "leading" once it holds the Lease `leader`, which lasts LEASE_SECONDS
#
# All of them work in NAMESPACE.

export LEASE_SECONDS=12

# watched NAME VALUE
watched() {
  put "{apiVersion: v1, kind: ConfigMap, metadata: {name: $1, labels: {watched: 'true'}}, data: {value: '$2'}}"
}
cache_is() { eventually 0 "^cache: $1\$" tail --lines 1 informer.out; }

check_informer_clean_restart() {
  watched a 1
  watched b 1
  background informer informer
  informer=$!
  cache_is 'a=1 b=1'
  watched a 2
  watched c 1
  kubectl label configmap b watched-
  cache_is 'a=2 c=1'

  echo "== the server stops cleanly, and the informer reconnects"
  restart_server TERM
  watched d 1
  kubectl delete configmap c
  cache_is 'a=2 d=1'
}

check_informer() {
  check_informer_clean_restart
  echo "== the server is killed, and the paused informer misses changes on both sides of the restart"
  kill -STOP "$informer"
  kubectl delete configmap d
  watched e 1
  restart_server KILL
  watched a 3
  kill -CONT "$informer"
  cache_is 'a=3 e=1'
  watched e 2
  cache_is 'a=3 e=2'
}

# deployment SPEC-FIELDS
deployment() {
  cat <<END
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: $NAMESPACE}
spec: {$1, selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}}
END
}

check_apply() {
  deployment 'replicas: 0, minReadySeconds: 5' >object.yaml
  client apply object.yaml
  says '^5 Apply$' field deployment/web '{.spec.minReadySeconds} {.metadata.managedFields[?(@.manager=="clients")].operation}'

  echo "== a field that is no longer applied is removed"
  deployment 'replicas: 0, revisionHistoryLimit: 3' >object.yaml
  client apply object.yaml
  says '^/3$' field deployment/web '{.spec.minReadySeconds}/{.spec.revisionHistoryLimit}'

  echo "== a field of another manager is a conflict"
  kubectl patch deployment/web --field-manager other --patch '{"spec": {"revisionHistoryLimit": 4}}'
  refuses 'conflict with .{1,8}other.*spec.revisionHistoryLimit' client apply object.yaml

  echo "== a custom resource gets its default"
  printf 'apiVersion: example.com/v1\nkind: Widget\nmetadata: {name: one, namespace: %s}\nspec: {size: 3}\n' "$NAMESPACE" >object.yaml
  client apply object.yaml
  says '^3 grey$' field widget/one '{.spec.size} {.spec.colour}'
}

check_exec() {
  start_pod
  client exec 'read -r word; echo "got $word"; echo "to stderr" >&2; exit 3' <<<ping >exec.out 2>exec.err
  says $'^got ping\nexit code 3$' cat exec.out
  says 'to stderr' cat exec.err
}

check_copy() {
  start_pod
  mkdir -p sent/inner received
  head -c 3000000 /dev/urandom >sent/noise
  echo hello >sent/inner/text
  client upload "$PWD/sent"
  says '' in_pod "echo '$(sha256sum <sent/noise | cut -d' ' -f1)  /data/noise' | sha256sum -c"
  client download "$PWD/received"
  diff --recursive sent received/data
}

check_logs() {
  start_pod
  client logs >logs.out
  says '^first line$' cat logs.out
  background follow follow
  eventually 0 '^first line$' cat follow.out
  in_pod 'echo "second line" >/proc/1/fd/1'
  eventually 0 $'^first line\nsecond line$' cat follow.out
}

check_port_forward() {
  start_pod
  client port-forward noise
  says "^$(sha256sum <noise)\$" in_pod 'sha256sum </www/noise'
}

# Prints when the leader last renewed its claim.
renewed_at() { field lease/leader '{.spec.renewTime}'; }
renewed_after() {
  local time
  time=$(renewed_at) && [ -n "$time" ] && (($(date --date "$time" +%s) > $1))
}
# Returns when a claim that is not renewed would have expired, so that a wrong takeover has had its chance.
outlast_a_lease() { eventually 0 '' renewed_after "$(($(date +%s) + LEASE_SECONDS + 3))"; }

check_leader_election() {
  background first elect first
  local first=$!
  eventually 0 leading cat first.out
  background second elect second
  eventually 0 started cat second.out
  outlast_a_lease
  omits leading cat second.out
  says '^first$' field lease/leader '{.spec.holderIdentity}'

  kill -KILL "$first"
  eventually 0 leading cat second.out
  says '^second$' field lease/leader '{.spec.holderIdentity}'
}
