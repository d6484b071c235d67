apiVersion: v1
kind: Service
metadata: {name: 1web}
spec:
  sessionAffinity: ClientIP
  sessionAffinityConfig: {clientIP: {timeoutSeconds: 90000}}
  clusterIP: somewhere
  ports:
  - {port: 0, nodePort: 30000}
  - {port: 80, name: a, targetPort: "80"}
  - {port: 80, name: a}
#! spec.ports[0].name: Required value
#! spec.ports[0].port: Invalid value: 0: must be between 1 and 65535, inclusive
#! spec.ports[0].targetPort: Invalid value: 0: must be between 1 and 65535, inclusive
#! spec.ports[0].nodePort: Forbidden: may not be used when `type` is 'ClusterIP'
#! spec.ports[1].targetPort: Invalid value: "80": must contain at least one letter (a-z)
#! spec.ports[2].name: Duplicate value: "a"
#! spec.ports[2]: Duplicate value: {"port":80,"protocol":"TCP"}
#! spec.sessionAffinityConfig.clientIP.timeoutSeconds: Invalid value: 90000: must be greater than 0 and less than 86400
#! spec.clusterIPs[0]: Invalid value: "somewhere": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)
