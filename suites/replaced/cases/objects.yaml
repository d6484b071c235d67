# What the queries and requests refer to. compare/backend.go serves 192.0.2.21 and 192.0.2.22.
apiVersion: v1
kind: List
items:
  - {apiVersion: v1, kind: Namespace, metadata: {name: empty}}
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: coredns-custom, namespace: kube-system}
    data:
      home.server: |
        home.test {
          hosts {
            192.0.2.9 nas.home.test storage.home.test
            2001:db8::9 nas.home.test
          }
        }
        lab.test {
          hosts {
            192.0.2.10 printer.lab.test
            ttl 120
            fallthrough
          }
          forward . 127.0.0.1
        }
      office.server: |
        office.example {
          cache 30
          forward . 10.213.0.2
        }
        dead.example {
          forward . 127.0.0.1:54
        }
      names.override: |
        rewrite name sso.example db.default.svc.cluster.local
        rewrite name exact old.example one.example

  # For DNS.
  - {apiVersion: v1, kind: Service, metadata: {name: db}, spec: {clusterIP: 10.96.7.1, ports: [{name: sql, port: 5432}, {name: stats, port: 8125, protocol: UDP}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: db, labels: {kubernetes.io/service-name: db}}
    addressType: IPv4
    ports: [{name: sql, port: 5432}, {name: stats, port: 8125, protocol: UDP}]
    endpoints:
      - {addresses: [10.244.7.1], conditions: {ready: true}, hostname: db-0}
      - {addresses: [10.244.7.2], conditions: {ready: true}}
  - {apiVersion: v1, kind: Service, metadata: {name: unnamed}, spec: {clusterIP: 10.96.7.2, ports: [{port: 80}]}}
  - {apiVersion: v1, kind: Service, metadata: {name: set}, spec: {clusterIP: None, ports: [{name: sql, port: 5432}, {name: stats, port: 8125, protocol: UDP}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: set, labels: {kubernetes.io/service-name: set}}
    addressType: IPv4
    ports: [{name: sql, port: 5432}, {name: stats, port: 8125, protocol: UDP}]
    endpoints:
      - {addresses: [10.244.7.11], conditions: {ready: true}, hostname: set-0}
      - {addresses: [10.244.7.12], conditions: {ready: true}, hostname: set-1}
      - {addresses: [10.244.7.13], conditions: {ready: false}, hostname: set-2}
      - {addresses: [10.244.7.14], conditions: {ready: true}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: set-v6, labels: {kubernetes.io/service-name: set}}
    addressType: IPv6
    ports: [{name: sql, port: 5432}, {name: stats, port: 8125, protocol: UDP}]
    endpoints: [{addresses: ["fd00::11"], conditions: {ready: true}, hostname: set-0}]
  - {apiVersion: v1, kind: Service, metadata: {name: unready}, spec: {clusterIP: None, ports: [{name: web, port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: unready, labels: {kubernetes.io/service-name: unready}}
    addressType: IPv4
    ports: [{name: web, port: 80}]
    endpoints: [{addresses: [10.244.7.21], conditions: {ready: false}, hostname: unready-0}]
  - {apiVersion: v1, kind: Service, metadata: {name: portless}, spec: {clusterIP: None}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: portless, labels: {kubernetes.io/service-name: portless}}
    addressType: IPv4
    ports: []
    endpoints: [{addresses: [10.244.7.31], conditions: {ready: true}, hostname: portless-0}]
  - {apiVersion: v1, kind: Service, metadata: {name: large}, spec: {clusterIP: None, ports: [{name: web, port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: large, labels: {kubernetes.io/service-name: large}}
    addressType: IPv4
    ports: [{name: web, port: 80}]
    endpoints:
      - addresses: [
          10.244.8.1, 10.244.8.2, 10.244.8.3, 10.244.8.4, 10.244.8.5, 10.244.8.6, 10.244.8.7, 10.244.8.8, 10.244.8.9, 10.244.8.10,
          10.244.8.11, 10.244.8.12, 10.244.8.13, 10.244.8.14, 10.244.8.15, 10.244.8.16, 10.244.8.17, 10.244.8.18, 10.244.8.19, 10.244.8.20,
          10.244.8.21, 10.244.8.22, 10.244.8.23, 10.244.8.24, 10.244.8.25, 10.244.8.26, 10.244.8.27, 10.244.8.28, 10.244.8.29, 10.244.8.30,
          10.244.8.31, 10.244.8.32, 10.244.8.33, 10.244.8.34, 10.244.8.35, 10.244.8.36, 10.244.8.37, 10.244.8.38, 10.244.8.39, 10.244.8.40,
        ]
  - {apiVersion: v1, kind: Service, metadata: {name: store}, spec: {type: ExternalName, externalName: db.default.svc.cluster.local}}
  - {apiVersion: v1, kind: Service, metadata: {name: legacy}, spec: {type: ExternalName, externalName: store.default.svc.cluster.local}}
  - {apiVersion: v1, kind: Service, metadata: {name: outside}, spec: {type: ExternalName, externalName: alias.example}}
  - {apiVersion: v1, kind: Service, metadata: {name: dangling}, spec: {type: ExternalName, externalName: absent.default.svc.cluster.local}}
  - {apiVersion: v1, kind: Service, metadata: {name: lost}, spec: {type: ExternalName, externalName: absent.example}}
  - {apiVersion: v1, kind: Service, metadata: {name: broken}, spec: {type: ExternalName, externalName: x.dead.example}}
  - {apiVersion: v1, kind: Service, metadata: {name: loop}, spec: {type: ExternalName, externalName: loop.default.svc.cluster.local}}
  - {apiVersion: v1, kind: Service, metadata: {name: numeric}, spec: {type: ExternalName, externalName: 192.0.2.7}}

  # For Ingresses.
  - {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: web, labels: {kubernetes.io/service-name: web}}
    addressType: IPv4
    ports: [{name: '', port: 8080}]
    endpoints: [{addresses: [192.0.2.21], conditions: {ready: true}}]
  - {apiVersion: v1, kind: Service, metadata: {name: other}, spec: {ports: [{port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: other, labels: {kubernetes.io/service-name: other}}
    addressType: IPv4
    ports: [{name: '', port: 8081}]
    endpoints: [{addresses: [192.0.2.21], conditions: {ready: true}}]
  - {apiVersion: v1, kind: Service, metadata: {name: login}, spec: {ports: [{port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: login, labels: {kubernetes.io/service-name: login}}
    addressType: IPv4
    ports: [{name: '', port: 8082}]
    endpoints: [{addresses: [192.0.2.21], conditions: {ready: true}}]
  - {apiVersion: v1, kind: Service, metadata: {name: secure}, spec: {ports: [{port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: secure, labels: {kubernetes.io/service-name: secure}}
    addressType: IPv4
    ports: [{name: '', port: 8443}]
    endpoints: [{addresses: [192.0.2.21], conditions: {ready: true}}]
  - {apiVersion: v1, kind: Service, metadata: {name: grpc}, spec: {ports: [{port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: grpc, labels: {kubernetes.io/service-name: grpc}}
    addressType: IPv4
    ports: [{name: '', port: 8083}]
    endpoints: [{addresses: [192.0.2.21], conditions: {ready: true}}]
  - {apiVersion: v1, kind: Service, metadata: {name: grpcs}, spec: {ports: [{port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: grpcs, labels: {kubernetes.io/service-name: grpcs}}
    addressType: IPv4
    ports: [{name: '', port: 8444}]
    endpoints: [{addresses: [192.0.2.21], conditions: {ready: true}}]
  - {apiVersion: v1, kind: Service, metadata: {name: pair}, spec: {ports: [{port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: pair, labels: {kubernetes.io/service-name: pair}}
    addressType: IPv4
    ports: [{name: '', port: 8080}]
    endpoints:
      - {addresses: [192.0.2.21], conditions: {ready: true}}
      - {addresses: [192.0.2.22], conditions: {ready: true}}
  - {apiVersion: v1, kind: Service, metadata: {name: sticky}, spec: {ports: [{port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: sticky, labels: {kubernetes.io/service-name: sticky}}
    addressType: IPv4
    ports: [{name: '', port: 8080}]
    endpoints:
      - {addresses: [192.0.2.21], conditions: {ready: true}}
      - {addresses: [192.0.2.22], conditions: {ready: true}}
  - {apiVersion: v1, kind: Service, metadata: {name: persistent}, spec: {ports: [{port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: persistent, labels: {kubernetes.io/service-name: persistent}}
    addressType: IPv4
    ports: [{name: '', port: 8080}]
    endpoints:
      - {addresses: [192.0.2.21], conditions: {ready: true}}
      - {addresses: [192.0.2.22], conditions: {ready: true}}
  - {apiVersion: v1, kind: Service, metadata: {name: described}, spec: {ports: [{port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: described, labels: {kubernetes.io/service-name: described}}
    addressType: IPv4
    ports: [{name: '', port: 8080}]
    endpoints: [{addresses: [192.0.2.21], conditions: {ready: true}}]
  - {apiVersion: v1, kind: Service, metadata: {name: patterned}, spec: {ports: [{port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: patterned, labels: {kubernetes.io/service-name: patterned}}
    addressType: IPv4
    ports: [{name: '', port: 8080}]
    endpoints: [{addresses: [192.0.2.21], conditions: {ready: true}}]
  - {apiVersion: v1, kind: Service, metadata: {name: half-closed}, spec: {ports: [{port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: half-closed, labels: {kubernetes.io/service-name: half-closed}}
    addressType: IPv4
    ports: [{name: '', port: 8080}]
    endpoints:
      - {addresses: [192.0.2.21], conditions: {ready: true}}
      - {addresses: [192.0.2.28], conditions: {ready: true}}
  - {apiVersion: v1, kind: Service, metadata: {name: closed}, spec: {ports: [{port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: closed, labels: {kubernetes.io/service-name: closed}}
    addressType: IPv4
    ports: [{name: '', port: 8080}]
    endpoints: [{addresses: [192.0.2.28], conditions: {ready: true}}]
  - {apiVersion: v1, kind: Service, metadata: {name: silent}, spec: {ports: [{port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: silent, labels: {kubernetes.io/service-name: silent}}
    addressType: IPv4
    ports: [{name: '', port: 8080}]
    endpoints: [{addresses: [192.0.2.29], conditions: {ready: true}}]
  - {apiVersion: v1, kind: Service, metadata: {name: vacant}, spec: {ports: [{port: 80}]}}
  - {apiVersion: v1, kind: Service, metadata: {name: last}, spec: {ports: [{port: 80}]}}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: last, labels: {kubernetes.io/service-name: last}}
    addressType: IPv4
    ports: [{name: '', port: 8080}]
    endpoints: [{addresses: [192.0.2.21], conditions: {ready: true}}]
