apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata: {name: n1, creationTimestamp: "2026-01-01T00:00:00Z"}
spec: {signerName: kubernetes.io/kube-apiserver-client, username: jane, expirationSeconds: 86400}
status: {conditions: [{type: Approved}], certificate: eA==}
#! Name: n1
#! Age: 10m
#! SignerName: kubernetes.io/kube-apiserver-client
#! Requestor: jane
#! RequestedDuration: 24h
#! Condition: Approved,Issued
