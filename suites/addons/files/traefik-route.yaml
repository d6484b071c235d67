apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: strip}
spec:
  stripPrefix: {prefixes: [/app]}
---
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: route}
spec:
  entryPoints: [websecure]
  tls: {secretName: route}
  routes:
    - kind: Rule
      match: Host(`route.test`) && PathPrefix(`/app`)
      middlewares: [{name: strip}]
      services:
        - {name: m1, port: 80}
        - {name: w1, port: 80}
