---
- name: Run a command in the pod
  hosts: localhost
  gather_facts: false
  module_defaults:
    group/kubernetes.core.k8s:
      namespace: "{{ k8s_namespace }}"
  tasks:
    - name: Get both streams and the exit code
      kubernetes.core.k8s_exec:
        pod: web
        command: sh -c 'echo out; echo err >&2; exit 3'
      register: result
      failed_when: "[result.stdout_lines, result.stderr_lines, result.rc] != [['out'], ['err'], 3]"
