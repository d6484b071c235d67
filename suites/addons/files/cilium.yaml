# Values for Cilium's chart.
image: {useDigest: false}
operator:
  image: {useDigest: false}
# Envoy is not built.
envoy: {enabled: false}
l7Proxy: false
# A new mount of cgroup2 would reset the options of this machine's own.
cgroup:
  autoMount: {enabled: false}
# Without SYS_MODULE, because the kernel is shared, and without SYS_RESOURCE, which root in a container may lack.
securityContext:
  capabilities:
    ciliumAgent: [CHOWN, KILL, NET_ADMIN, NET_RAW, IPC_LOCK, SYS_ADMIN, DAC_OVERRIDE, FOWNER, SETGID, SETUID, SYSLOG]
    cleanCiliumState: [NET_ADMIN, SYS_ADMIN]
