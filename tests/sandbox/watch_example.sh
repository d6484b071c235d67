#!/bin/bash
kubectl create configmap early
watch "$SERVER" ca.crt token configmaps >seen 2>&1 &
trap 'kill $!' EXIT
eventually 0 'ADDED default/early.*synced' cat seen
kubectl label configmap early a=b
kubectl delete configmap early
eventually 0 'synced.*MODIFIED default/early.*DELETED default/early' cat seen
refuses 'forbidden' watch "$SERVER" ca.crt token secrets
