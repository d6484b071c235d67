# The Service of hello.yaml behind a Gateway. Apply the CRDs of the Gateway API first (docs/reference/ingress.md).
#   curl http://localhost:8080/hello
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata:
  name: balsa
spec:
  controllerName: balsa.local/ingress
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata:
  name: hello
spec:
  gatewayClassName: balsa
  listeners:
    - { name: http, protocol: HTTP, port: 8080 }
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: hello
spec:
  parentRefs:
    - name: hello
  rules:
    - matches:
        - path: { type: PathPrefix, value: /hello }
      filters:
        - type: URLRewrite
          urlRewrite:
            path: { type: ReplacePrefixMatch, replacePrefixMatch: / }
      backendRefs:
        - { name: hello, port: 80 }
