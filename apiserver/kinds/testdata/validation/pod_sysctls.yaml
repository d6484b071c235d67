# Names are checked here; whether a setting is safe is decided by the node.
apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  hostNetwork: true
  securityContext:
    sysctls:
    - {name: kernel.shm_rmid_forced, value: "1"}
    - {name: kernel.msgmax, value: "65536"}
    - {name: foo-, value: bar}
    - {name: bar.., value: "42"}
    - {name: net/ipv4/ip_forward, value: "1"}
    - {name: kernel.msgmax, value: "1"}
  containers:
  - {name: web, image: nginx}
#! spec.securityContext.sysctls[2].name: Invalid value: "foo-": must have at most 253 characters and match regex ^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$
#! spec.securityContext.sysctls[3].name: Invalid value: "bar..": must have at most 253 characters and match regex ^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$
#! spec.securityContext.sysctls[4].name: Invalid value: "net/ipv4/ip_forward": may not be specified when 'hostNetwork' is true
#! spec.securityContext.sysctls[5].name: Duplicate value: "kernel.msgmax"
