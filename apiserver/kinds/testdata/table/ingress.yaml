apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web, creationTimestamp: "2026-01-01T00:00:00Z"}
spec: {ingressClassName: nginx, tls: [{}], rules: [{host: a.example.com}, {host: b.example.com}]}
status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}
#! Name: web
#! Class: nginx
#! Hosts: a.example.com,b.example.com
#! Address: 192.0.2.1
#! Ports: 80, 443
#! Age: 10m
