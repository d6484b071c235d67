apiVersion: v1
kind: Endpoints
metadata: {name: web, creationTimestamp: "2026-01-01T00:00:00Z"}
subsets:
- addresses: [{ip: 10.1.0.1}, {ip: "fd00::1"}]
  ports: [{port: 80}]
#! Name: web
#! Endpoints: 10.1.0.1:80,[fd00::1]:80
#! Age: 10m
