# Refuses workloads whose image the lab does not have. Their specs then fail at once, instead of waiting five minutes for a pod.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: lab-images }
spec:
  matchConstraints:
    resourceRules:
      - { apiGroups: ["", apps], apiVersions: [v1], operations: [CREATE], resources: [pods, daemonsets, deployments, replicasets, statefulsets] }
  variables:
    - name: missing
      expression: >-
        (request.resource.resource == 'pods' ? object.spec : object.spec.template.spec).containers.map(c, c.image).filter(i, i in MISSING)
  validations:
    - expression: size(variables.missing) == 0
      messageExpression: "'the lab has no image ' + variables.missing[0]"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: lab-images }
spec: { policyName: lab-images, validationActions: [Deny] }
