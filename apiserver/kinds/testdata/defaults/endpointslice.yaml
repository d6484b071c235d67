apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: web-abcde}
addressType: IPv4
endpoints:
- addresses: [10.1.2.3]
ports:
- port: 80
---
addressType: IPv4
apiVersion: discovery.k8s.io/v1
endpoints:
- addresses:
  - "10.1.2.3"
kind: EndpointSlice
metadata:
  name: web-abcde
ports:
- name: ""
  port: 80
  protocol: TCP
