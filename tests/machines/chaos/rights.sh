#!/bin/bash
pause='{for: 1s, pause: {names: [web]}}'
grant() {
  kubectl create rolebinding "$1" --clusterrole "$2" --user "$1"
  eventually 0 yes kubectl --as "$1" auth can-i create experiments
}
grant editor edit
grant owner cluster-admin
kubectl create clusterrole deleter --verb create,get,list,patch,delete --resource experiments,schedules,pods
grant deleter deleter

says 'pause web' run "$pause" '' --dry-run --as editor
says 'delete web' run '{delete: {names: [web]}}' '' --dry-run --as deleter
exits 2 'by hand.*pods/exec' run "$pause" '' --as deleter
exits 2 'by hand.*networkpolicies' run '{for: 1s, partition: {pods: {}}}' '' --as deleter
exits 2 'by hand.*pods/exec' run '{delete: {names: []}}' 'expect: [{tcp: {address: "web:80"}}]' --as deleter
exits 2 'by hand.*secrets' run '{delete: {names: []}}' 'expect: [{condition: {resource: secrets, name: a, type: b}}]' --as deleter
says 'for system:serviceaccount:default:a$' run '{for: 1s, api: {serviceAccount: a, effect: gone}}' '' --dry-run --as editor
exits 2 'by hand.*serviceaccounts' run '{for: 1s, api: {serviceAccount: a, effect: gone}}' '' --as deleter
exits 2 'by hand.*impersonate' run '{for: 1s, api: {user: "system:serviceaccount:kube-system:a", effect: gone}}' '' --as owner
exits 2 'cannot create' run "$pause" '' --as owner -n kube-system
exits 2 'has not opted in' run "$pause" '' -n kube-system
exits 2 'unknown field.*namespace' run '{kill: {pods: {}, namespace: kube-system}}'
exits 2 'not an IP address' run '{for: 1s, partition: {pods: {}, addresses: ["10.0.0.1 }; flush ruleset"]}}'
kubectl run host --image balsa.local/busybox:1 --overrides '{"spec":{"hostNetwork":true}}' --command -- sleep 9999
kubectl wait --for condition=Ready pod/host --timeout 2m
exits 2 "UNDECIDED.*host's network" run '{for: 1s, partition: {names: [host]}}' '' --as owner

# Even with all rights in the namespace, a user can neither change a run nor write a Strike. A node has only its own.
begin '{for: 1h, pause: {names: [web]}}'
refuses 'runs once' kubectl --as owner patch experiment test --type merge -p 'spec: {seed: 1}'
says kubernetes-admin kubectl --as owner annotate --overwrite experiment test chaos.balsa.local/author=bob -o 'jsonpath={.metadata.annotations}'
strikes=/apis/chaos.balsa.local/v1/namespaces/default/strikes
eventually 0 '"count": 1' kubectl get strikes -o json
kubectl get strikes -o json | jq '.items[0]' >strike
name=$(jq -r .metadata.name strike) w1=(--as system:node:w1 --as-group system:nodes)
refuses 'only the chaos controller' kubectl --as owner patch strike "$name" --type merge -p 'spec: {podUid: other}'
refuses 'only the chaos controller' kubectl --as owner create -f <(jq '.metadata = {name: "mine"}' strike)
refuses 'only the chaos controller' kubectl --as owner replace --raw "$strikes/$name/status" -f strike
refuses 'only the chaos controller' kubectl "${w1[@]}" replace --raw "$strikes/$name/status" -f <(jq '.spec.nodeName = "w1"' strike)
refuses 'field selector' kubectl "${w1[@]}" get --raw "$strikes?fieldSelector=spec.nodeName=m1"

kubectl --as deleter create -f - <<END
apiVersion: chaos.balsa.local/v1
kind: Schedule
metadata: {name: often}
spec: {schedule: "@every 2s", historyLimit: 1, experiment: {settle: 0s, faults: [{delete: {names: [absent]}}]}}
END
refuses 'by hand' kubectl --as deleter patch schedule often --type merge -p "spec: {experiment: {faults: [$pause]}}"
eventually 0 'often-[0-9]+' kubectl get experiments
eventually 1 NotFound kubectl get experiment "${BASH_REMATCH[0]}"
says deleter kubectl get experiments -o 'jsonpath={..annotations}'
says 'often in default is suspended.*test in default is stopped' balsa chaos stop --all --as deleter
is_clean
