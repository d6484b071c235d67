---
- name: Read the pod's log
  hosts: localhost
  gather_facts: false
  module_defaults:
    group/kubernetes.core.k8s:
      namespace: "{{ k8s_namespace }}"
  tasks:
    - name: Get its only line
      kubernetes.core.k8s_log:
        name: web
      register: result
      failed_when: result.log_lines | select | list != ['first line']
