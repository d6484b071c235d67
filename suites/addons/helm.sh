#!/usr/bin/env bash
# Helm installs, upgrades, rolls back and uninstalls a chart with hooks.

build() { build_helm; }

# released WORD HOOK
released() {
  says "$1" kubectl logs deployment/greeter
  says "hook for $1" kubectl logs "job/$2"
}

check() {
  local chart=$SUITE/files/chart
  start m1 up
  helm install greeter "$chart" --set word=first
  released first pre-install
  helm upgrade greeter "$chart" --set word=second
  released second pre-upgrade
  says 'pre-upgrade hooks failed' helm upgrade greeter "$chart" --set word=bad
  helm rollback greeter 1
  released first post-rollback
  helm uninstall greeter
  says 'hook for first' kubectl logs job/post-delete
  says 'No resources' kubectl get pods -l app=greeter
}
