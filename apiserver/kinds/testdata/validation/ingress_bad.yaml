apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec:
  rules:
  - host: 10.1.1.1
    http:
      paths:
      - {path: web, pathType: Prefix, backend: {service: {name: web, port: {number: 80, name: http}}}}
      - {path: /, backend: {}}
#! spec.rules[0].host: Invalid value: "10.1.1.1": must be a DNS name, not an IP address
#! spec.rules[0].http.paths[0].path: Invalid value: "web": must be an absolute path
#! spec.rules[0].http.paths[0].backend: Invalid value: "": cannot set both port name & port number
#! spec.rules[0].http.paths[1].pathType: Required value: pathType must be specified
