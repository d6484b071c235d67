#!/usr/bin/env bash
# metrics-server verifies the nodes' certificates and serves `kubectl top`.

SERVER=sigs.k8s.io/metrics-server@v0.8.1

build() {
  module $SERVER
  # The libraries of 1.36 name OpenAPI models io.k8s.a.b instead of k8s.io/a/b.
  cp -r --no-preserve=mode "$(sources $SERVER)" server
  sed -i -E 's#"k8s\.io/([a-z0-9/]+\.[A-Z])#"io.k8s.\1#g; :slash; s#("io\.k8s\.[a-z0-9.]*)/#\1.#; t slash' server/pkg/api/generated/openapi/zz_*.go
  go mod edit -replace ${SERVER%@*}=./server
  program metrics-server ${SERVER%@*}/cmd/metrics-server
  image registry.k8s.io/metrics-server/metrics-server:${SERVER#*@} 65534 /metrics-server
  add /metrics-server
}

check() {
  start_cluster
  web w1
  kubectl apply -k "$(sources $SERVER)/manifests/overlays/release"
  rolled_out kube-system deployment/metrics-server
  says 'metrics-server True' kubectl get apiservice v1beta1.metrics.k8s.io -o 'jsonpath={.spec.service.name} {.status.conditions[0].status}'
  says Mi kubectl top node m1
  says Mi kubectl top node w1
  says Mi kubectl top pod w1
  # The answers were its own.
  kubectl -n kube-system scale deployment/metrics-server --replicas=0
  says rror kubectl top node w1
}
