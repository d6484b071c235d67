# Settings of this machine. Every flag of `balsa up` and `balsa join` is a key here; the command line wins.
# After a change: systemctl restart balsa. Containers go on running.

data-dir: /var/lib/balsa
# To join a cluster at the first start, copy these from `balsa token create`, and chmod 600 this file.
# server: 192.0.2.1:6443
# token: TOKEN
# node-ip: 192.0.2.10
# tls-san: [api.example.com]
# apiserver-arg:
#   event-ttl: 2h

# Further documents may follow: KubeletConfiguration, KubeProxyConfiguration, and kubeadm's ClusterConfiguration.
# ---
# apiVersion: kubelet.config.k8s.io/v1beta1
# kind: KubeletConfiguration
# cgroupDriver: systemd
# evictionHard: {memory.available: 500Mi, nodefs.available: 10%}
