apiVersion: v1
kind: Node
metadata:
  name: n1
  creationTimestamp: "2025-12-01T00:00:00Z"
  labels: {node-role.kubernetes.io/control-plane: "", kubernetes.io/role: edge}
spec: {unschedulable: true}
status:
  conditions: [{type: Ready, status: "True"}]
  addresses: [{type: InternalIP, address: 192.0.2.4}]
  nodeInfo: {kubeletVersion: v1.36.0, osImage: Debian, kernelVersion: 6.1.0, containerRuntimeVersion: "containerd://2.0"}
#! Name: n1
#! Status: Ready,SchedulingDisabled
#! Roles: control-plane,edge
#! Age: 31d
#! Version: v1.36.0
#! Internal-IP: 192.0.2.4
#! External-IP: <none>
#! OS-Image: Debian
#! Kernel-Version: 6.1.0
#! Container-Runtime: containerd://2.0
