#!/usr/bin/env bash
# Flux follows a Git repository: it applies a commit, undoes a manual change, reports an invalid commit and prunes.

SOURCE=github.com/fluxcd/source-controller@v1.9.0
KUSTOMIZE=github.com/fluxcd/kustomize-controller@v1.9.6

build() {
  local controller name
  module $KUSTOMIZE
  go mod edit -require=$SOURCE -require=github.com/google/go-github/v87@v87.0.0
  # Flux's own go.mod pins go-digest. The other two must fit Kubernetes' OpenTelemetry.
  pin github.com/opencontainers/go-digest@v1.0.1-0.20220411205349-bde1400a84be \
    go.opentelemetry.io/{otel/sdk/metric@v1.41.0,contrib/detectors/gcp@v1.39.0}
  reuse_cache ${SOURCE%@*} ${KUSTOMIZE%@*}
  for controller in $SOURCE $KUSTOMIZE; do
    name=$(basename "${controller%@*}")
    program "$name" "${controller%@*}" -tags disable_grpc_modules
    image "docker.io/fluxcd/$name:${controller#*@}" 65534:65534 "/$name"
    add "/$name"
    cp -r --no-preserve=mode "$(sources "$controller")/config" "$SCRATCH/$name"
  done
  # These lines download source-controller, which is installed from its own folder.
  sed -i '/https:/d' "$SCRATCH/kustomize-controller/default/kustomization.yaml"
  image balsa.local/git:1 0 /git-server
  add_from_host /usr/bin/git /usr/lib/git-core/git-http-backend
  install "$SUITE/files/git-server" "$ROOT"
}

# commit SCRIPT: runs it in the repository, and commits the result.
commit() { kubectl exec -i git -- sh -ec "cd /repository; $1; git add -A; git commit -m change"; }

greeter() {
  kubectl create deployment greeter --image=balsa.local/busybox:1 --dry-run=client -o yaml -- sh -c "echo $1; exec sleep 3600"
}

check() {
  local name
  start_cluster
  says created kubectl run git --image=balsa.local/git:1
  kubectl expose pod git --port=80
  for name in source kustomize; do
    kubectl apply -k "$SCRATCH/$name-controller/default"
    rolled_out $name-system deployment/$name-controller
  done
  says Initialized kubectl logs git
  greeter first | commit 'cat >greeter.yaml'
  kubectl create configmap extra --from-literal=from=git --dry-run=client -o yaml | commit 'cat >extra.yaml'
  kubectl apply -f "$SUITE/files/flux.yaml"
  says 'Applied revision' kubectl get kustomization apps
  says first kubectl logs deployment/greeter

  kubectl patch configmap extra -p '{"data": {"from": "hand"}}'
  says 'from: git' kubectl get configmap extra -o yaml
  # Flux compares each object with a dry run. A needless difference would make it apply again for ever.
  says '"Deployment/default/greeter":"unchanged"' kubectl -n kustomize-system logs deployment/kustomize-controller

  greeter second | sed 's/replicas: 1/replicas: -1/' | commit 'cat >greeter.yaml'
  says 'dry-run failed (Invalid)' kubectl get kustomization apps
  greeter second | commit 'cat >greeter.yaml; rm extra.yaml'
  says "Applied revision: main@sha1:$(kubectl exec git -- git -C /repository rev-parse HEAD)" kubectl get kustomization apps
  says second kubectl logs -l app=greeter
  says NotFound kubectl get configmap extra
  kubectl delete kustomization apps --timeout="${PATIENCE}s"
  says NotFound kubectl get deployment greeter
}
