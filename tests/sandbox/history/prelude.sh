#!/bin/bash
revision() { kubectl get "$@" -o 'jsonpath={.metadata.resourceVersion}'; }

kubectl create clusterrolebinding people --clusterrole cluster-admin --user alice --user bob
eventually 0 yes kubectl --as alice auth can-i create pods
