#!/usr/bin/env bash
# CoreDNS replaces the built-in DNS with Kubernetes' manifest, and the built-in one answers again when it is deleted.

MANIFEST=$SCRATCH/coredns.yaml

build() {
  module github.com/coredns/coredns@v1.14.7
  cp "$SUITE/files/coredns.go" .
  program coredns coredns.go
  sed 's/__DNS__DOMAIN__/cluster.local/; s/__DNS__SERVER__/10.96.0.10/; s/__DNS__MEMORY__LIMIT__/170Mi/' \
    "$(go list -m -f '{{.Dir}}' k8s.io/kubernetes)/cluster/addons/dns/coredns/coredns.yaml.base" >"$MANIFEST"
  image "$(image_in "$MANIFEST" coredns)" 0 /coredns
  add /coredns
}

# Looks a name up from a pod, and prints CoreDNS's metrics.
ask() {
  kubectl exec "$1" -- sh -c "nslookup -type=$2 w1.default.svc.cluster.local; timeout 5 wget -qO- http://10.96.0.10:9153/metrics"
}

check() {
  local machine
  # CoreDNS does not start without a server to forward to. Nothing listens at m1's address.
  for machine in m1 w1; do on $machine sh -c 'echo nameserver 10.214.0.1 >/etc/resolv.conf'; done
  start_cluster
  web m1
  web w1
  kubectl apply -f "$MANIFEST"
  rolled_out kube-system deployment/coredns
  says 'type="SRV"' ask m1 srv
  says 'type="TXT"' ask w1 txt
  reaches m1 w1
  reaches w1 m1
  kubectl delete -f "$MANIFEST" --cascade=foreground
  reaches m1 w1
}
