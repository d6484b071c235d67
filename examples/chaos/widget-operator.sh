#!/bin/sh
# An operator that gives each Widget its settings, one worker and a status. With `spec.bugs: true`, it has three bugs.
k() { kubectl -n "$namespace" "$@" </dev/null; }
has_settings() { k get configmap settings; }
set_status() { until k patch widget "$name" --type merge -p "{\"status\": {\"phase\": \"$1\"}}"; do k get widget "$name" || return; done; }
create_worker() { echo "{apiVersion: v1, kind: ConfigMap, metadata: {generateName: worker-, labels: {owner: $uid}}}" | sed '1i ---' | kubectl -n "$namespace" create --validate=false -f -; }

reconcile() {
  # Bug: it takes the first step as proof that all were done, which a kill makes false.
  if $bugs && has_settings; then return; fi
  # Bug: it takes a timeout as proof that the write failed.
  if ! has_settings && ! k create configmap settings && $bugs; then set_status Failed; return; fi
  k get configmaps -l "owner=$uid" | grep worker || create_worker
  # Bug: it trusts its cache to show the worker soon.
  if $bugs && ! timeout 2 tail -f -n +1 /cache | grep "$uid"; then create_worker; fi
  set_status Ready
}

kubectl get configmaps -A --watch -l owner --show-labels >/cache &
kubectl get widgets -A --watch --output-watch-events -o 'jsonpath={.type} {.object.metadata.namespace} {.object.metadata.name} {.object.metadata.uid} {.object.spec.bugs} {.object.status.phase}{"\n"}' |
  while read -r event namespace name uid bugs phase; do
    [ "$event$phase" != ADDED ] || reconcile
  done
