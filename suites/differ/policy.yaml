# The policy in which expressions are evaluated, and what they see. Its label keeps it away from other scripts.
policy:
  metadata: {name: evaluator}
  spec:
    paramKind: {apiVersion: v1, kind: ConfigMap}
    matchConstraints:
      objectSelector: {matchLabels: {differ.test/evaluated: "true"}}
      resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE], resources: [deployments]}]
    variables:
    - {name: one, expression: "1"}
    - {name: word, expression: "'a' + string(variables.one)"}
    - {name: containers, expression: object.spec.template.spec.containers}
    - {name: absent, expression: object.spec.absent}
    - {name: maybe, expression: object.spec.?minReadySeconds}
binding:
  metadata: {name: evaluator}
  spec:
    policyName: evaluator
    validationActions: [Deny]
    paramRef: {name: parameters, namespace: differ, parameterNotFoundAction: Deny}
object:
  metadata:
    labels: {differ.test/evaluated: "true", app: web}
  spec:
    replicas: 2
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec:
        securityContext: {runAsUser: 1000}
        containers:
        - {name: web, image: "a.test/web:1.2.3", ports: [{containerPort: 80}], resources: {limits: {cpu: 500m, memory: 1Gi}}}
        - {name: side, image: side, args: [b, a], securityContext: {privileged: false}}
