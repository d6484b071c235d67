apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: { name: apps }
spec:
  interval: 3s
  url: http://git.default/cgi-bin/git/repository
  ref: { branch: main }
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: { name: apps }
spec:
  interval: 5s
  timeout: 2m
  sourceRef: { kind: GitRepository, name: apps }
  targetNamespace: default
  prune: true
  wait: true
