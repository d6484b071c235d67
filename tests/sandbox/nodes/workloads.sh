#!/bin/bash
says 'sim-0 +Ready.*zone-a.*sim-2 +Ready.*zone-c' kubectl get nodes -L topology.kubernetes.io/zone
says 'No resources' kubectl get csr
kubectl create secret generic login --from-literal a=b
kubectl create deployment web --image web:1 --replicas 4
kubectl set env deployment/web --from secret/login
kubectl set resources deployment/web --requests cpu=200m,memory=100Mi
kubectl expose deployment web --port 80
kubectl create job once --image job:1
kubectl rollout status deployment/web --timeout 2m
kubectl wait job/once --for condition=Complete --timeout 2m
eventually 0 '^(100\.64\.[0-9.]+ ?){4}$' kubectl get endpointslices -l kubernetes.io/service-name=web -o 'jsonpath={..addresses[0]}'
says 'system:node:sim-' balsa history "$(kubectl get pods -l job-name=once -o name)"
says 'is a simulated node' kubectl logs deployment/web
refuses 'is a simulated node' kubectl exec deployment/web -- true

metrics() { kubectl get --raw "/apis/metrics.k8s.io/v1beta1/$1"; }
eventually 0 '"cpu":"(99|100)[0-9]*[num]","memory":"(50Mi|51200Ki)"' metrics namespaces/default/pods
says 'sim-0.*sim-2' metrics nodes
says Unauthorized curl -sk --noproxy '*' "https://127.0.0.1:$(kubectl get node sim-0 -o 'jsonpath={..Port}')/metrics/resource"

kubectl drain sim-0 --timeout 2m
kubectl rollout status deployment/web --timeout 2m
omits sim-0 kubectl get pods -o wide
