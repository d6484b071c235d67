#!/bin/bash
# Pods are not evicted while all nodes are down, so a second node stays ready.
for name in dead alive; do
  kubectl create -f - <<<"!!map {apiVersion: v1, kind: Node, metadata: {name: $name}, status: {conditions: [{type: Ready, status: 'True'}]}}"
done
kubectl -n kube-node-lease create -f - <<<'!!map {apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: alive}}'
eventually 0 created kubectl --as alice run lost --image a --overrides \
  '{"spec":{"nodeName":"dead","tolerations":[{"key":"node.kubernetes.io/unreachable","operator":"Exists","effect":"NoExecute","tolerationSeconds":0}]}}'

balsa controllers --kubeconfig "$KUBECONFIG" --secure-port 0 --leader-elect=false --controllers node-lifecycle-controller,taint-eviction-controller \
  --node-monitor-grace-period 5s --node-eviction-rate 10 >controllers.log 2>&1 &
trap 'kill $!' EXIT
renew_and_ask() {
  kubectl -n kube-node-lease patch lease alive -p "spec: {renewTime: '$(date -u +%FT%T.%6NZ)'}"
  balsa why pod/lost
}
eventually 0 'taint-eviction-controller.*node/dead updated by .*node-lifecycle-controller.*unreachable.*NodeStatusUnknown' renew_and_ask
omits alice balsa why pod/lost
