#!/bin/bash
# Kubernetes' Python client.
fetch() { fetch_python; }
# shellcheck disable=SC2034
PROGRAM=("$INSTALLED/venv/bin/python" -u "$SOURCE/client.py")
