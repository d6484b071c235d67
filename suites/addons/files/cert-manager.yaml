apiVersion: cert-manager.io/v1
kind: ClusterIssuer
metadata: { name: self-signed }
spec: { selfSigned: {} }
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: { name: ca }
spec:
  isCA: true
  commonName: Test CA
  secretName: ca
  issuerRef: { kind: ClusterIssuer, name: self-signed }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: { name: ca }
spec:
  ca: { secretName: ca }
