apiVersion: v1
kind: Config
users:
- name: 127.0.0.1
  user: {token: for-port-443}
- name: "*"
  user: {token: for-all, client-certificate: pki/front-proxy-client.crt, client-key: pki/front-proxy-client.key}
