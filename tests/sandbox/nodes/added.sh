#!/bin/bash
simulate() {
  : >log
  balsa simulate-nodes --count 3 --profile profile.yaml "$@" >>log 2>&1 &
  eventually 0 '3 simulated nodes are Ready' cat log
}
stop() { kill $!; wait $!; }
trap 'kill $! 2>/dev/null || true' EXIT
refused() { echo "$2" >profile.yaml; refuses "$1" balsa simulate-nodes --count 3 --profile profile.yaml; }

refused 'unknown field.*startDealy' 'startDealy: 1s'
refused 'not a percentage' 'containerFailures: 5'
refused 'pods of 2 nodes' 'podCidr: 10.9.0.0/24'
kubectl create -f - <<<'{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "real-1"}}'
refused 'not simulated has this name' 'pools: [{name: real}]'
says '^node/real-1.node/sim-0$' kubectl get nodes -o name

echo 'pools: [{name: small, weight: 2, capacity: {cpu: 2}}, {name: gpu, capacity: {example.com/gpu: 1}}]' >profile.yaml
simulate --keep
says 'gpu-2.*small-0.*small-1' kubectl get nodes
eventually 0 '' kubectl create -f - <<<'{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "train"},
  "spec": {"containers": [{"name": "main", "image": "train", "resources": {"limits": {"example.com/gpu": 1}}}]}}'
eventually 0 'untolerated taint' kubectl get pod train -o yaml
kubectl patch pod train --type json -p '[{"op": "add", "path": "/spec/tolerations/-", "value": {"key": "simulation.balsa.local/node", "operator": "Exists"}}]'
eventually 0 '1/1 +Running.*100.64.1.1 +gpu-2' kubectl get pod train -o wide
stop

# The next start takes the nodes over, and corrects what controllers wrote meanwhile.
id=$(kubectl get pod train -o 'jsonpath={..containerID}')
simulate
has_resumed() { kubectl get pod train -o yaml | grep containerID: | grep -vF "$id"; }
eventually 0 simulated has_resumed
says '1/1 +Running +0 .*100.64.1.1' kubectl get pod train -o wide
kubectl get node gpu-2 -o json | sed 's/"True"/"Unknown"/' | kubectl replace --raw /api/v1/nodes/gpu-2/status -f -
eventually 0 'gpu-2 +Ready' kubectl get node gpu-2
stop
says '^node/real-1.node/sim-0$' kubectl get nodes -o name
