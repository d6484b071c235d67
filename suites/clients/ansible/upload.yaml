---
- name: Copy a folder to the pod
  hosts: localhost
  gather_facts: false
  module_defaults:
    group/kubernetes.core.k8s:
      namespace: "{{ k8s_namespace }}"
  tasks:
    - name: Copy each entry
      kubernetes.core.k8s_cp:
        pod: web
        local_path: "{{ path }}/{{ item }}"
        remote_path: /data
      loop: [noise, inner]
