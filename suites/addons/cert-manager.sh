#!/usr/bin/env bash
# Helm installs cert-manager's chart. Its webhook mutates and validates, and the built-in ingress serves its certificates.

MANAGER=github.com/cert-manager/cert-manager@v1.21.3

build() {
  local name
  build_helm
  module $MANAGER
  # This name lets the program import cert-manager's internal packages.
  go mod edit -module ${MANAGER%@*}/lab
  cp "$SUITE/files/cert-manager.go" .
  reuse_cache .
  program cert-manager .
  for name in controller webhook cainjector startupapicheck; do
    # The chart gets its version only when it is released.
    image quay.io/jetstack/cert-manager-$name:v0.0.0 1000 /cert-manager $name
    add /cert-manager
  done
}

certificate() { kubectl get secret "$1" -o 'jsonpath={.data.tls\.crt}' | base64 -d; }

# Waits until the ingress serves the certificate that is in the Secret now.
is_served() {
  local address curl
  says kubernetes.io/tls kubectl get secret site
  certificate ca >ca.crt
  kubectl wait ingress site '--for=jsonpath={.status.loadBalancer.ingress[0].ip}' --timeout="${PATIENCE}s"
  address=$(kubectl get ingress site -o 'jsonpath={.status.loadBalancer.ingress[0].ip}')
  curl=(on m1 curl -sS -m 5 --noproxy '*' --cacert "$PWD/ca.crt" --resolve "site.test:443:$address" https://site.test)
  says "$(certificate site)" "${curl[@]}" -w '%{certs}'
  says 'hello from w1' "${curl[@]}"
}

# The controller must issue the same certificate after a fault at any of its writes.
survives_faults() {
  on m1 "$BALSA" chaos operator --as system:serviceaccount:cert-manager:cert-manager --out "$LOGS" --quiet-for 3s --apply - "$@" <<END
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: site}
spec: {secretName: site, commonName: site.test, privateKey: {algorithm: ECDSA}, issuerRef: {kind: ClusterIssuer, name: self-signed}}
END
}

check() {
  start_cluster --enable-chaos
  web w1
  helm install cert-manager "$(sources $MANAGER)/deploy/charts/cert-manager" -n cert-manager --create-namespace --set crds.enabled=true
  kubectl apply -f "$SUITE/files/cert-manager.yaml"
  says True kubectl get issuer ca
  says '"webhook.cert-manager.io" denied' kubectl patch certificate ca --type=merge -p '{"spec": {"duration": "1m"}}'
  # The mutating webhook records who asked.
  says system:serviceaccount:cert-manager:cert-manager kubectl get certificaterequests
  kubectl create ingress site '--rule=site.test/*=w1:80,tls=site' --annotation=cert-manager.io/issuer=ca
  is_served
  kubectl delete secret site
  is_served
  kubectl delete ingress site
  says NotFound kubectl get certificate site
  kubectl label namespace cert-manager chaos.balsa.local/allow=true
  survives_faults --faults lost-answer,kill
  # While its cache lacks the new Secret, it issues the certificate again and again.
  survives_faults --faults stale-cache --ignore certificaterequests,status.revision
  helm uninstall cert-manager -n cert-manager
}
