# The Service of hello.yaml on port 80 of each control plane (docs/reference/ingress.md):
#   kubectl apply -f examples/hello.yaml -f examples/ingress.yaml
#   curl -H 'Host: hello.example' http://localhost/
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: hello
spec:
  ingressClassName: balsa
  # For HTTPS, after kubectl create secret tls hello --cert FILE --key FILE:
  # tls: [{ hosts: [hello.example], secretName: hello }]
  rules:
    - host: hello.example
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: hello
                port:
                  name: http
