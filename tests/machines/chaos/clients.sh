#!/bin/bash
kubectl create rolebinding operator --clusterrole edit --serviceaccount default:default
operator=(kubectl --as system:serviceaccount:default:default)
maps=/api/v1/namespaces/default/configmaps
strike() { begin "{for: 1h, api: {serviceAccount: default, $1}}"; }
has_struck() { eventually 0 '^[1-9]' kubectl get experiment test -o 'jsonpath={.status.faults[0].evidence.count}'; }
eventually 0 '' "${operator[@]}" create configmap a

strike 'effect: lostAnswer, nth: 2, resources: [configmaps]'
says '' "${operator[@]}" create secret generic other
says '' "${operator[@]}" create configmap first
refuses withheld "${operator[@]}" create configmap second
says '' "${operator[@]}" delete configmap second
end ': 1 answers lost'

strike 'effect: conflict'
refuses Conflict "${operator[@]}" label configmap a refused=yes
omits refused kubectl label configmap a other=user -o json
end ': 1 requests refused'

strike 'effect: tooManyRequests, times: 2'
says '429 Too.*429 Too.*200 OK' "${operator[@]}" get --raw $maps/a -v 6
end ': 2 requests refused'

strike 'effect: slow, latency: 3s'
SECONDS=0
says '' "${operator[@]}" get --raw $maps/a
between 3 60 $SECONDS
end ': 1 requests delayed'

strike 'effect: staleList'
kubectl create configmap fresh
says fresh kubectl get configmaps
omits fresh "${operator[@]}" get configmaps
refuses 'not streamed' "${operator[@]}" get --raw "$maps?watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan"
end ': 1 lists were stale'

# This watch is older than its faults.
"${operator[@]}" get --raw "$maps?watch=1" >events 2>&1 &
eventually 0 fresh cat events
strike 'effect: stalledWatch'
before=$(kubectl create configmap held -o 'jsonpath={.metadata.resourceVersion}')
kubectl delete configmap held
has_struck
omits held cat events
says "^..type.:.BOOKMARK.*\"$before\"" "${operator[@]}" get --raw "$maps?watch=1&resourceVersion=$before&allowWatchBookmarks=true&timeoutSeconds=1"
end ': 2 watches held'
eventually 0 'held.*DELETED.*held' cat events
strike 'effect: gone'
eventually 0 '"code":410' cat events
omits ERROR "${operator[@]}" get --raw "$maps?watch=1&timeoutSeconds=1"
end ': 1 watches ended'

strike 'effect: kill, nth: 2, pods: {app: other}'
says '' "${operator[@]}" create configmap one
refuses withheld "${operator[@]}" create configmap two
verdict 0 'kill other after a last write.*1 containers killed'
says '' "${operator[@]}" get configmap two

# The scheduler speaks gRPC.
node_of() { kubectl get pod "$1" -o 'jsonpath={.spec.nodeName}'; }
start() { kubectl run "$1" --image balsa.local/busybox:1 --command -- sleep 9999; }
begin '{for: 1h, api: {user: "system:kube-scheduler", effect: stalledWatch, resources: [pods]}}'
start late
has_struck
says '^$' node_of late
end 'watches held'
eventually 0 1 node_of late
begin '{for: 1h, api: {user: "system:kube-scheduler", effect: lostAnswer, nth: 1}}, {for: 1h, api: {user: "system:kube-scheduler", effect: gone}}'
start unanswered
has_struck
says 1 node_of unanswered
end ': 1 answers lost.*: [1-9][0-9]* watches ended'
