#!/bin/bash
# Ansible's collection kubernetes.core. It has no informers, port-forward or leader election, and cannot follow a log.
fetch() { fetch_python; }
# shellcheck disable=SC2034
PROGRAM=("$INSTALLED/venv/bin/ansible-playbook" --inventory 'localhost,' --connection local
  --extra-vars "ansible_python_interpreter='$INSTALLED/venv/bin/python'")

# client PLAYBOOK [PATH]: the playbooks apply, upload and download are the subcommands of lib/library.sh. The others have their own assertions.
client() {
  run_program "$SOURCE/$1.yaml" --extra-vars "k8s_namespace=$NAMESPACE path='${2:+$(realpath "$2")}'" || return 1
}

check_lint() {
  # It writes a cache beside the playbooks.
  cp "$SOURCE"/*.yaml .
  PATH=$INSTALLED/venv/bin:$PATH ansible-lint --offline --strict --nocolor ./*.yaml
}

check_exec() { start_pod; client exec; }
check_logs() { start_pod; client logs; }
check_rollout() { client rollout; }
