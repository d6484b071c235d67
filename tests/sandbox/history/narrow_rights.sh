#!/bin/bash
# Each user has one right on Deployments, with or without the permission for history, and tries all pages and actions of the console.
# RIGHTS lists the rights.
k() { kubectl -n shop "$@"; }
page() { curl -si -b cookies -H "Origin: ${root%/*/}" "$root$1&kind=deploy&name=web" "${@:2}"; }
# only USERS PATTERN COMMAND…: the output matches if and only if the user does.
only() { if [[ $user =~ ^($1)$ ]]; then says "${@:2}"; else omits "${@:2}"; fi; }
lenient() { "$@" -n shop --as "$user" || true; }
trap 'kill $! || true' EXIT

kubectl create namespace shop
for right in $RIGHTS; do
  k delete deployment web --ignore-not-found
  k --as alice create deployment web --image former
  former=$(revision -n shop deploy web)
  k set image deployment/web '*=current'
  uid=$(k get deployment web -o 'jsonpath={.metadata.uid}')
  verb=${right%/*} name=${right/\//-}
  k create role "$name" --verb "$verb" --resource "deployments${right#"$verb"}"
  k create rolebinding "$name" --role "$name" --user "$name" --user "$name-past"
  k create rolebinding "$name-past" --clusterrole balsa:history-viewer --user "$name-past"
  eventually 0 '' balsa changes -n shop --as "$name-past"

  for user in "$name" "$name-past"; do
    : >console.log
    balsa console -n shop --as "$user" >>console.log 2>&1 &
    eventually 0 '(http://.*/)login\?[0-9a-f]{32}' cat console.log
    root=${BASH_REMATCH[1]}
    curl -sf -c cookies "${BASH_REMATCH[0]}"

    only 'list.*' '0/1' page 'table?'
    only list-past '0/1' page "table?at=$former"
    only list-past alice page 'overview?'
    only list-past alice lenient balsa changes
    only 'get.*' 'image: current' page 'yaml?'
    only get-past 'image: former' page "yaml?at=$former"
    only get-past alice page 'versions?'
    only get-past former page 'why?'
    only nobody Leader page 'store?'
    only nobody 'HTTP/1.1 303' page 'action?do=undo' -d seen=x
    only 'patch|patch-past' 'HTTP/1.1 303' page 'action?do=restart' -d "seen=$uid"
    only 'patch-scale.*' 'HTTP/1.1 303' page 'action?do=scale' -d "seen=$uid&replicas=1"
    only 'delete.*' 'HTTP/1.1 (303|404)' page 'action?do=delete' -d "seen=$uid"
    kill $!
  done
done
