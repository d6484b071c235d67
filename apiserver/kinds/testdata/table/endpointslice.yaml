apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: web-abc, creationTimestamp: "2026-01-01T00:00:00Z"}
addressType: IPv4
ports: [{port: 80, name: ""}]
endpoints: [{addresses: [10.1.0.1]}, {addresses: [10.1.0.2]}, {addresses: [10.1.0.3]}, {addresses: [10.1.0.4]}]
#! Name: web-abc
#! AddressType: IPv4
#! Ports: 80
#! Endpoints: 10.1.0.1,10.1.0.2,10.1.0.3 + 1 more...
#! Age: 10m
