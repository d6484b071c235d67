#!/bin/bash
k() { kubectl -n shop "$@"; }
start_console() {
  : >console.log
  balsa console -n shop "$@" >>console.log 2>&1 &
  eventually 0 '(http://.*/)login\?[0-9a-f]{32}' cat console.log
  link=${BASH_REMATCH[0]} root=${BASH_REMATCH[1]}
}
markup='<img src=x id=injected>'

kubectl create namespace shop
deploy shop web "echo '$markup' \$VERSION"
deploy shop checkout 'echo no database; exit 1'
k rollout status deploy/web
k annotate deploy/web "note=$markup"
before=$(date +%s)
start_console --as bob
visit "$link"

shows 'bob.*Needs attention.*pod/checkout.*Read its logs.*node-1.Ready.*deployment/web created by .* as alice'
screenshot overview

# The keyboard, and a table that follows the cluster.
press gd
shows 'web.1/1'
k scale deploy/web --replicas 2
shows 'web.2/2'
press $'fapp=none\n'
shows 'Nothing matches'
press $'/deploy WEB\n'
shows '1 shown of 2 searched'
press $'j\n'
shows "Available.*note $markup.*Dependents.*web-.*Running.*ScalingReplicaSet"
screenshot object

# Logs are live, and keep deleted pods.
click '.tabs a[href^=logs]'
shows "$markup one"
k --as alice set env deploy/web VERSION=two
shows "$markup one.*$markup two"
eventually 0 '^two two$' k get pods -l app=web -o 'jsonpath={..env[0].value}'
press $'f> one\n'
shows "$markup one$"
screenshot logs

press gt
shows 'deployment/checkout.*✖.*deployment/web.*◆.*History reaches'
screenshot timeline
click '[data-row="pod deleted"]:has(+ [data-row=rollout])'
shows 'replicaset-controller.*deployment-controller.*as alice.*VERSION.*one two'
screenshot why

# The slider's moment stays from page to page.
press gd
shows 'web.2/2'
script "slider.value = $((before + 1)); slider.dispatchEvent(new Event('change'))"
shows 'Back to now'
press $'/deploy/web\n'
click '.tabs a[href^=yaml]'
shows "$markup.*value: one"

# An undo writes only the difference that it showed.
click '#undo'
shows 'VERSION.*two one'
k label deploy/web meanwhile=yes
click '#confirm'
shows 'changed meanwhile'
visit "$(script 'return location.href')"
click '#confirm'
click '.tabs a[href^=versions]'
shows "updated by .* as bob.*two one.*as alice.*one two.*$markup"
press d
says dark script 'return document.documentElement.style.colorScheme'
screenshot versions

click '#scale'
eventually 0 '' on '[name=replicas]' clear '{}'
says '' on '[name=replicas]' value '{"text": "0\n"}'
eventually 0 '^0$' k get deploy/web -o 'jsonpath={.spec.replicas}'
click '#restart'
click '#confirm'
eventually 0 restartedAt k get deploy/web -o yaml
click '#delete'
click '#confirm'
shows 'does not exist now.*deleted by .* as bob'

# A custom kind that is newer than the console, in pages.
kubectl create -f - <<<'!!map {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: orders.example.com},
  spec: {group: example.com, scope: Namespaced, names: {plural: orders, kind: Order}, versions: [{name: v1, served: true, storage: true,
    schema: {openAPIV3Schema: {type: object, properties: {item: {type: string}}}}, additionalPrinterColumns: [{name: Item, type: string, jsonPath: .item}]}]}}'
kubectl wait --for condition=Established crd/orders.example.com
jq -n --arg item "$markup" 'range(100; 201) | {apiVersion: "example.com/v1", kind: "Order", metadata: {name: "o\(.)"}, $item}' | k create --validate=false -f - >/dev/null
visit "${root}table?kind=orders"
shows "o199.$markup.*100 shown"
click '#next'
shows 'o200.*1 shown'

press gr
shows 'node-1.Leader.*node-1 won term [0-9].*Busiest keys.*Busiest writers'
screenshot store
press $'tsoon\n'
shows 'cannot read "soon"'
omits 'Content Security Policy|Uncaught' drive /se/log '{"type": "browser"}'

click '#now'
shows Leader
kill $!
shows 'Disconnected from the console'

# The console has the rights of its user, and no others.
kubectl create clusterrole pod-lister --verb list --resource pods
grant shop narrow pod-lister
start_console --as narrow 'http://127.0.0.1:1/other/table?kind=pods'
visit "$link"
shows 'No history here.*checkout-'
for page in 'table?kind=secrets' 'table?kind=pods&ns=*' 'table?kind=pods&at=now' timeline store \
  {object,yaml,versions,why,logs,action}'?kind=deploy&name=checkout&do=undo'; do
  visit "$root$page"
  shows 'Forbidden.*"narrow" cannot'
  lacks 'alice|no database|Leader'
done

# Only the browser that opened the link is served.
start_console --as narrow
says '^HTTP/1.1 403' curl -si "${root}login?wrong"
says "default-src 'none'.*HttpOnly; SameSite=Strict" curl -si -c cookies "$link"
says 'works only once' curl -si "$link"
says 'not signed in' curl -si "${root}overview"
cookie=(-si -H "Cookie: balsa-console=$(tail -n 1 cookies | cut -f 7)")
says '^HTTP/1.1 200' curl "${cookie[@]}" "${root}overview"
says 'answers only at' curl "${cookie[@]}" -H 'Host: example.com' "${root}overview"
deletion=("${cookie[@]}" -d seen=x "${root}action?do=delete&kind=deploy&name=checkout")
says 'other pages' curl "${deletion[@]}"
says 'other pages' curl "${deletion[@]}" -H 'Origin: http://127.0.0.1:1'
says 'cannot delete' curl "${deletion[@]}" -H "Origin: ${root%/*/}"

kubectl delete crd/orders.example.com clusterrole/pod-lister namespace/shop
