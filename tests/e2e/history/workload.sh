#!/bin/bash
# deploy NAMESPACE NAME SCRIPT: alice starts one pod, which runs the script with $VERSION set to "one" and then waits.
deploy() {
  jq -n --arg name "$2" --arg script "trap exit TERM; $3; sleep 9999 & wait" '{
    apiVersion: "apps/v1", kind: "Deployment", metadata: {name: $name},
    spec: {selector: {matchLabels: {app: $name}}, template: {metadata: {labels: {app: $name}}, spec: {
      volumes: [{name: "state", emptyDir: {}}],
      containers: [{name: "main", image: "balsa.local/busybox:1", command: ["sh", "-c", $script],
        env: [{name: "VERSION", value: "one"}], volumeMounts: [{name: "state", mountPath: "/state"}]}]
    }}}
  }' | kubectl --as alice -n "$1" create --validate=false -f -
}

# grant NAMESPACE USER ROLE: the role must allow listing pods.
grant() {
  kubectl -n "$1" create rolebinding "$2" --clusterrole "$3" --user "$2"
  eventually 0 yes kubectl -n "$1" --as "$2" auth can-i list pods
}
