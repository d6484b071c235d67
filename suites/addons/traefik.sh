#!/usr/bin/env bash
# Traefik takes an Ingress and the ports 80 and 443 over from the built-in controller, and then serves an IngressRoute.

TRAEFIK=3.6.12
DEFINITIONS=$(sources github.com/traefik/traefik/v3@v$TRAEFIK)/docs/content/reference/dynamic-configuration

build() {
  local folder=$WORK/traefik-$TRAEFIK
  [ -x "$folder/bin/traefik" ] || micromamba create --quiet --yes --prefix "$folder" --override-channels --channel conda-forge traefik=$TRAEFIK
  image docker.io/library/traefik:v$TRAEFIK 0 /traefik
  install "$folder/bin/traefik" "$ROOT"
  # It has no libraries, but starts through the dynamic loader, which any other program brings along.
  add_from_host /usr/bin/env
}

# get URL [FLAG...]: asks m1, which forwards to Traefik's pod on w1, and prints the headers too.
get() {
  on m1 curl -sSi -m 5 --noproxy '*' --resolve "*:80:$(address m1)" --resolve "*:443:$(address m1)" "$@"
}

serves_ingress() {
  kubectl create ingress site --class=traefik '--rule=site.test/*=w1:80'
  says 'hello from w1' get http://site.test
  kubectl apply -f "$DEFINITIONS/kubernetes-crd-definition-v1.yml" -f "$DEFINITIONS/kubernetes-crd-rbac.yml"
  sed "s/VERSION/$TRAEFIK/" "$SUITE/files/traefik.yaml" | kubectl apply -f -
  rolled_out default deployment/traefik
  # Only Traefik adds this header.
  says 'X-Served-By: traefik' get http://site.test
  says 'hello from w1' get http://site.test
  says "$(address m1)" kubectl get service traefik -o 'jsonpath={.status.loadBalancer.ingress[*].ip}'
  # Traefik copies the addresses of its Service.
  says "$(address w1)" kubectl get ingress site -o 'jsonpath={.status.loadBalancer.ingress[*].ip}'
  kubectl create ingress classless '--rule=classless.test/*=m1:80'
  [ "$(kubectl get ingress classless -o 'jsonpath={.spec.ingressClassName}')" = traefik ]
  says 'hello from m1' get http://classless.test
  kubectl delete ingress site
  says '404 page not found' get http://site.test
}

new_certificate() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=route.test -addext subjectAltName=DNS:route.test \
    -keyout tls.key -out tls.crt 2>/dev/null
  kubectl create secret tls route --cert="$PWD/tls.crt" --key="$PWD/tls.key" --dry-run=client -o yaml | kubectl apply -f -
}

serves_route() {
  local route=(get https://route.test/app/ --cacert "$PWD/tls.crt")
  new_certificate
  kubectl apply -f "$SUITE/files/traefik-route.yaml"
  says 'hello from m1' "${route[@]}"
  says 'hello from w1' "${route[@]}"
  says 'Unsupported value' kubectl patch ingressroute route --type=json -p '[{"op": "add", "path": "/spec/routes/0/kind", "value": "Other"}]'
  # Its watches must resume: it needs the new Secret, and the endpoints of the new pod.
  on m1 "$BALSA" down
  start m1 up
  new_certificate
  kubectl delete pod,service w1 --grace-period=1
  web w1
  says 'hello from w1' "${route[@]}"
}

check() {
  start_cluster
  web m1
  web w1
  serves_ingress
  serves_route
}
