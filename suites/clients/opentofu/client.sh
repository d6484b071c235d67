#!/bin/bash
# OpenTofu with the Kubernetes provider. The provider has no informers, streams or leader election.
fetch() { fetch_conda opentofu=1.11.5 terraform-provider-kubernetes=3.1.0; }
# shellcheck disable=SC2034
PROGRAM=("$INSTALLED/conda/bin/tofu")

# use_module NAME: the provider's package has its files under the address that it was published at.
use_module() {
  local provider=("$INSTALLED"/conda/plugins/*/hashicorp/kubernetes)
  cp "$SOURCE/provider.tf" "$SOURCE/$1"/*.tf .
  cat >versions.tf <<<"terraform {
    required_providers { kubernetes = { source = \"${provider[0]#"$INSTALLED/conda/plugins/"}\" } }
  }"
  export TF_CLI_ARGS=-no-color TF_INPUT=0 TF_VAR_kubeconfig=$KUBECONFIG TF_VAR_namespace=$NAMESPACE
  client init -plugin-dir "$INSTALLED/conda/plugins"
}

# With this flag, a plan exits with 2 if it has changes.
plan_is_empty() { client plan -detailed-exitcode "$@"; }
plans() { matches 2 "$1" client plan -detailed-exitcode "${@:2}" || die "the plan lacks $1"; }

check_lint() { client fmt -check -diff -recursive "$SOURCE"; }

# The resources that have a schema in the provider.
check_resources() {
  use_module resources
  client apply -auto-approve
  says '^1$' field deployment/web '{.status.readyReplicas}'
  says 'first line' kubectl logs deployment/web
  plan_is_empty

  echo "== a change from outside is found and undone"
  kubectl patch configmap/settings --patch '{"data": {"word": "changed"}}'
  plans '1 to change'
  client apply -auto-approve
  says '^hello$' field configmap/settings '{.data.word}'

  echo "== an import reads what was applied"
  client state rm kubernetes_config_map_v1.settings
  client import kubernetes_config_map_v1.settings "$NAMESPACE/settings"
  plan_is_empty

  client destroy -auto-approve
  says '^$' kubectl get deployment/web service/web configmap/settings --ignore-not-found
}

# kubernetes_manifest takes its types from the OpenAPI document and from CRDs, and applies on the server.
check_manifest() {
  use_module manifest
  client apply -auto-approve -var size=1
  says '^1 grey$' field widget/one '{.spec.size} {.spec.colour}'
  plan_is_empty -var size=1

  plans '2 to change' -var size=2
  client apply -auto-approve -var size=2
  says '^2$' field widget/one '{.spec.size}'
  says '^2$' field deployment/web '{.spec.minReadySeconds}'

  echo "== a field of another manager is a conflict"
  kubectl patch widget/one --type merge --field-manager other --patch '{"spec": {"size": 5}}'
  refuses 'field manager conflict' client apply -auto-approve -var size=2

  client destroy -auto-approve -var size=2
  says '^$' kubectl get widget/one deployment/web --ignore-not-found
}
