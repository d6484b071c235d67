---
- name: Roll a Deployment out and back, with patches that the client computes
  hosts: localhost
  gather_facts: false
  module_defaults:
    group/kubernetes.core.k8s:
      namespace: "{{ k8s_namespace }}"
  tasks:
    - name: Create it, apply it unchanged, and change its command
      kubernetes.core.k8s:
        apply: true
        wait: true
        wait_sleep: 1
        definition:
          apiVersion: apps/v1
          kind: Deployment
          metadata: {name: web}
          spec:
            selector: {matchLabels: {app: web}}
            template:
              metadata: {labels: {app: web}}
              spec:
                terminationGracePeriodSeconds: 1
                containers:
                  - {name: web, image: "balsa.local/busybox:1", command: [httpd, -f, -r, "{{ item }}"]}
      loop: [old, old, new]
      register: applied

    - name: Check that only the second did nothing
      ansible.builtin.assert:
        that: applied.results | map(attribute='changed') | list == [true, false, true]

    - name: Roll back
      # The module is not in the group that has the default namespace.
      kubernetes.core.k8s_rollback: {api_version: apps/v1, kind: Deployment, name: web, namespace: "{{ k8s_namespace }}"}

    - name: Scale it
      kubernetes.core.k8s_scale: {api_version: apps/v1, kind: Deployment, name: web, replicas: 2, wait_sleep: 1, wait_timeout: 120}

    - name: Read it
      kubernetes.core.k8s_info: {api_version: apps/v1, kind: Deployment, name: web}
      register: found

    - name: Check the command and the replicas
      ansible.builtin.assert:
        that:
          - found.resources[0].spec.template.spec.containers[0].command[-1] == 'old'
          - found.resources[0].spec.replicas == 2

    - name: Delete it, and wait until it is gone
      kubernetes.core.k8s: {api_version: apps/v1, kind: Deployment, name: web, state: absent, wait: true, wait_sleep: 1}
