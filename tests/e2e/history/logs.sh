#!/bin/bash
logs() { balsa logs -n printing "$@"; }
k() { kubectl -n printing "$@"; }

kubectl create namespace printing
deploy printing web 'mkdir /state/ran 2>&- && { echo crash-$VERSION; exit 1; }; echo start-$VERSION'
deploy printing web-other 'printf "\033[31mred\033]0;title\007\n"'
eventually 0 'crash-one.*start-one' logs deploy/web
omits red logs deploy/web
says '/main  red\\u\{1b\}' logs deploy/web-other
old=$(k get pods -l app=web -o name)
eventually 0 '^1$' k get "$old" -o 'jsonpath={..restartCount}'
middle=$(date -u +%FT%T.%NZ)

# Following goes through a rollout, and repeats no line.
balsa logs -n printing deploy/web -f >followed 2>&1 &
trap 'kill $!' EXIT
eventually 0 start-one cat followed
k set env deploy/web VERSION=two
eventually 1 NotFound k get "$old"
eventually 0 start-two cat followed
says '^1$' grep -c start-one followed

eventually 0 'crash-one.*start-one.*crash-two.*start-two' logs deploy/web --since 2h
says 'crash-one.*start-one' logs "${old#pod/}"
says '^crash-one.start-one$' balsa at "$middle" -- kubectl -n printing logs "$old"
omits -one logs deploy/web --since "$middle"
says 'start-one$' logs deploy/web --until "$middle"
says '^\{[^{]*"text":"crash-two"\}$' logs deploy/web --grep '^cr' --tail 1 -o json
refuses 'choose one of main' logs deploy/web -c other
refuses 'selects no pods' logs configmap/kube-root-ca.crt
refuses 'does not exist' logs deploy/absent

# Without the permission for history, a user gets what kubectl shows.
kubectl create clusterrole log-reader --verb get,list --resource pods,pods/log,deployments
grant printing reader log-reader
grant printing viewer view
eventually 0 'crash-two.*start-two.*deleted pods are left out' logs deploy/web --as reader
omits -one logs deploy/web --as reader
says start-one logs deploy/web --as viewer

# The owner of a later namespace of that name gets nothing, even by naming the old pod's uid.
uid=$(balsa at "$middle" -- kubectl -n printing get "$old" -o 'jsonpath={.metadata.uid}')
kubectl delete namespace printing
kubectl create namespace printing
grant printing viewer view
k create -f - <<<"!!map {apiVersion: v1, kind: Pod, metadata: {name: ${old#pod/}, finalizers: [example.com/keep], annotations: {kubernetes.io/config.mirror: $uid}},
  spec: {nodeName: node-1, containers: [{name: main, image: absent, imagePullPolicy: Never}]}}"
refuses "today's namespace" kubectl --as viewer get --raw "/at/$middle/api/v1/namespaces/printing/pods/${old#pod/}/log"
refuses 'no longer has the log' balsa at now --as viewer -- kubectl -n printing logs "$old"
omits -one logs "$old" --as viewer
says start-one logs deploy/web

k patch "$old" --type merge -p '{"metadata":{"finalizers":null}}'
k delete pods --all --force
kubectl delete namespace/printing clusterrole/log-reader
