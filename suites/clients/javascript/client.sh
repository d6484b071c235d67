#!/bin/bash
# Kubernetes' JavaScript client. It needs a newer Node.js than Debian has.
fetch() {
  fetch_conda nodejs=24.16.0
  # Node.js looks for modules beside the script.
  cp "$SOURCE"/{client.js,package.json,package-lock.json} .
  PATH=$PWD/conda/bin:$PATH npm ci --ignore-scripts --no-audit --no-fund --loglevel error
}
# shellcheck disable=SC2034
PROGRAM=("$INSTALLED/conda/bin/node" "$INSTALLED/client.js")
