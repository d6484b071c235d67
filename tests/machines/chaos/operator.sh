#!/bin/bash
host_program kubectl
kubectl create configmap operator --from-file "run=$ROOT/examples/chaos/widget-operator.sh"
kubectl create serviceaccount operator
kubectl create clusterrolebinding operator --clusterrole cluster-admin --serviceaccount default:operator
# shellcheck disable=SC2154
kubectl apply -f - <<END
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: operator}
spec:
  selector: {matchLabels: {app: operator}}
  template:
    metadata: {labels: {app: operator}}
    spec:
      serviceAccountName: operator
      terminationGracePeriodSeconds: 1
      volumes: [$volumes {name: code, configMap: {name: operator}}]
      containers:
        - {name: main, image: "balsa.local/busybox:1", command: [sh, /code/run], env: [{name: PATH, value: "/bin:${program%/*}"}], volumeMounts: [$mounts {name: code, mountPath: /code}]}
END
kubectl rollout status deployment/operator
try() {
  printf 'apiVersion: example.com/v1\nkind: Widget\nmetadata: {name: one}\nspec: {bugs: %s}\n' "$1" |
    balsa chaos operator --as system:serviceaccount:default:operator --apply - --quiet-for 4s --timeout 7s "${@:2}"
}

exits 2 'the namespace default exists' try false -n default
exits 1 'VIOLATED.*kill: VIOLATED.*at write 1.*worker-\* is missing.*settings created by.*lost-answer: VIOLATED.*"Ready" → "Failed".*stale-cache: VIOLATED.*one too many' try true
says 'OK.*kill: holds .looked at 3.*lost-answer: holds .looked at 3.*stale-cache: holds .looked at 3' try false
omits 'operator-' kubectl get namespaces,experiments
