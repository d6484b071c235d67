---
- name: Copy a folder from the pod
  hosts: localhost
  gather_facts: false
  module_defaults:
    group/kubernetes.core.k8s:
      namespace: "{{ k8s_namespace }}"
  tasks:
    - name: Copy it
      kubernetes.core.k8s_cp:
        pod: web
        state: from_pod
        remote_path: /data
        local_path: "{{ path }}"
