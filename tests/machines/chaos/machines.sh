#!/bin/bash
# The store has its members on m1, m2 and s1. The pod "web" runs on m1, and "client" on the worker w1.
kubectl label node m1 topology.kubernetes.io/zone=a
kubectl label node w1 topology.kubernetes.io/zone=b
says 'at 0s for 1s: partition w1 from m1, m2, s1$' run '{for: 1s, partition: {target: worker}}' '' --dry-run
exits 2 'faults.1.*majority.*allowQuorumLoss' run '{for: 9s, partition: {target: s1}}, {at: 5s, kill: {target: m2}}' '' --dry-run
says 'No resources' kubectl get clusterexperiments
exits 2 'nothing may restart it' run '{kill: {target: w1}}'
exits 2 'spec.namespace' run '{kill: {pods: {}}}'
exits 2 'has not opted in' run '{kill: {pods: {}}}' 'namespace: kube-system'
kind=Experiment exits 2 'need .kind: ClusterExperiment' run '{kill: {target: w1}}'
kubectl create clusterrole striker --verb create --resource clusterexperiments
kubectl create clusterrolebinding striker --clusterrole striker --user striker
eventually 2 'by hand' run '{kill: {target: w1}}' '' --as striker
refuses Forbidden kubectl --as balsa:machine:w1:old --as-group balsa:machines:worker get strikes -A

begin '{for: 1h, delay: {target: zone=b, peers: zone=a, latency: 200ms}}'
between 200 220 "$(shortest web client)"
between 200 220 "$(shortest client web6)"
exits 2 'another ClusterExperiment' run '{moveLeader: {}}'
says 'clusterexperiment/test is stopped' balsa chaos stop --all
verdict 2 'delay w1 to m1: [0-9]+ packets delayed'
says 'clusterexperiment/test' balsa why node/w1
says 'chaos fault' timeline '*'

kubectl create -f - <<END
apiVersion: chaos.balsa.local/v1
kind: ClusterSchedule
metadata: {name: often}
spec: {schedule: "@every 2s", experiment: {settle: 0s, faults: [{moveLeader: {}}]}}
END
eventually 0 'often-[0-9]+ +Finished +OK' kubectl get clusterexperiments
says 'clusterschedule/often is suspended' balsa chaos stop --all
eventually 0 '^(Finished ?)+$' kubectl get clusterexperiments -o 'jsonpath={.items[*].status.phase}'

begin '{for: 1h, loss: {target: m1, peers: w1, packets: 20%, shape: deaf}}'
between 17 22 "$(lost web client)"
end 'packets dropped'

begin '{for: 1h, silence: {target: w1}}' 'namespace: default, expect: [{http: {url: web, from: {app: client}, timeout: 10s}}, {condition: {resource: nodes, name: w1, type: Ready}}]'
eventually 0 'Ready is not True' kubectl get clusterexperiment test -o yaml
says stopped balsa chaos stop test
verdict 1 'condition: VIOLATED.*requests held.*http: holds'

says 'OK.*1 processes stopped.*1 processes killed.*pid [0-9]+ ran nodeagent' run '{for: 1s, pause: {target: m2/nodeagent}}, {at: 1s, kill: {target: m2/nodeagent}}'

# w1 cuts itself off, so it cannot say that the fault has begun, nor hear that the experiment is gone.
kubectl delete clusterexperiment test
manifest '{for: 15s, partition: {target: w1}}' | kubectl create -f -
eventually 1 '100% packet loss' reaches web client
kubectl delete clusterexperiment test
eventually 0 '' reaches web client
