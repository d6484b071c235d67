#!/bin/bash
kubectl create configmap other
kubectl --as alice create configmap c --from-literal color=red
red=$(revision cm c) red_time=$(date -u +%FT%T.%NZ)
kubectl --as bob patch cm c -p 'data: {color: blue}'
kubectl --as alice delete cm c
eventually 1 'too old' kubectl get --raw "/api/v1/configmaps?resourceVersion=$red&resourceVersionMatch=Exact"

says 'created by .* as alice \(kubectl\).*updated by .* as bob.*data.color: "red" → "blue".*deleted by .* as alice.*reaches back' balsa history cm/c
says '"type": "Deleted".*"user": "alice".*"auditId": "[0-9a-f-]{36}"' balsa history ConfigMap c -o json --limit 1
omits 'bob' balsa history cm/c --until "$red"
says 'configmap/other created.*configmap/c deleted' balsa changes

says 'color: red' balsa at "$red_time" -- kubectl get cm c -o yaml
says '^configmap/c.configmap/other$' balsa at "$red" -- kubectl get cm --chunk-size 1 -o name
says 'ADDED.*"red"' kubectl get --raw "/at/$red/api/v1/namespaces/default/configmaps?watch=1&timeoutSeconds=1"
refuses 'read-only' balsa at "$red" -- kubectl delete cm other
refuses 'too old: history reaches back' balsa at 2 days ago -- true
refuses 'future' balsa at 99999999 -- kubectl get cm
refuses 'future' balsa changes --since 2999-01-01
refuses 'neither a revision nor a time' kubectl get --raw /at/soon/api/v1/pods
refuses 'no resource type "nope"' balsa history nope/c

refuses 'data.color: "blue".*add --yes' balsa undo cm/c
says 'restored' balsa undo cm/c --yes
says '"blue" → "red"' balsa undo cm/c --to "$red" --dry-run
says '"blue" → "red".*restored' balsa undo cm/c --to "$red" --yes --as bob
says 'updated by .* as bob \(balsa\)' balsa history cm/c --limit 1
refuses 'undo never deletes' balsa undo cm/other --yes

says 'changes erased: 5' balsa history forget cm/c --yes
says 'No changes found' balsa history cm/c
refuses 'not found' balsa at "$red" -- kubectl get cm c

kubectl create secret generic s --from-literal password=one
says 'secret/s created by.*keeps no content' balsa history secret/s
refuses 'does not keep this' balsa at now -- kubectl get secrets
refuses 'does not keep this' balsa history lease/l
refuses 'discards history' balsa history policy --keep secrets=versions
says 'of 4096 MiB.*720h.*keep secrets=versions' balsa history policy --keep secret=versions --max-size 4GiB --max-age 30d --yes
kubectl delete secret s
says 'password: "b25l".*restored' balsa undo secret/s --yes

kubectl create role $'red\e[31m' --verb get --resource pods
omits $'\e' balsa changes

# The past has the definitions of its time.
kubectl create -f - <<<'!!map {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: relics.example.com},
  spec: {group: example.com, scope: Namespaced, names: {plural: relics, kind: Relic},
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}'
kubectl wait --for condition=Established crd/relics.example.com
kubectl create -f - <<<'!!map {apiVersion: example.com/v1, kind: Relic, metadata: {name: vase}}'
defined=$(revision relic vase)
kubectl delete crd relics.example.com
says vase balsa at "$defined" -- kubectl get relics
omits relics balsa at now -- kubectl api-resources
