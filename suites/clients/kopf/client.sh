#!/bin/bash
# An operator on kopf.
fetch() { fetch_python; }
# shellcheck disable=SC2034
PROGRAM=("$INSTALLED/venv/bin/python" -u "$SOURCE/widget_operator.py")

# kopf has no Lease. Its operators announce themselves in a KopfPeering, and pause while one with a higher priority is there.
prepare_election() {
  kubectl apply --filename "$SOURCE/peerings.yaml"
  eventually 0 "" kubectl get kopfpeerings
  put '{apiVersion: kopf.dev/v1, kind: KopfPeering, metadata: {name: leader}}'
}
renewed_at() { field kopfpeering/leader '{.status.first.lastseen}'; }
