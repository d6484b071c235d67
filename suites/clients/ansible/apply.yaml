---
- name: Apply an object on the server
  hosts: localhost
  gather_facts: false
  module_defaults:
    group/kubernetes.core.k8s:
      namespace: "{{ k8s_namespace }}"
  tasks:
    - name: Apply the file
      kubernetes.core.k8s:
        src: "{{ path }}"
        apply: true
        server_side_apply: {field_manager: clients}
