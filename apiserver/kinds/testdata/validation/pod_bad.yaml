# Most of what can be wrong with containers.
apiVersion: v1
kind: Pod
metadata:
  name: Web_1
  labels: {"bad key": "bad value!"}
spec:
  restartPolicy: Sometimes
  dnsPolicy: Never
  terminationGracePeriodSeconds: -1
  containers:
  - name: web
    image: " nginx"
    imagePullPolicy: Sometimes
    ports:
    - {containerPort: 99999, name: way-too-long-a-port-name}
    - {containerPort: 80, protocol: ICMP}
    env:
    - {name: "A=B"}
    - {name: X, value: x, valueFrom: {fieldRef: {fieldPath: spec.nothing}}}
    - {name: Y, valueFrom: {}}
    volumeMounts:
    - {name: nothing, mountPath: /a}
    - {name: nothing, mountPath: /a, subPath: ../b}
    resources:
      limits: {cpu: 1, odd: 1}
      requests: {cpu: 2, memory: -5}
    livenessProbe: {periodSeconds: -1, successThreshold: 2}
    readinessProbe: {httpGet: {port: HTTP!}}
  - name: web
  volumes:
  - name: data
    emptyDir: {}
    hostPath: {path: /x}
  - name: Data
    secret: {}
  tolerations:
  - {operator: Equal}
  - {key: a, operator: Exists, value: b}
#! metadata.name: Invalid value: "Web_1": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')
#! metadata.labels: Invalid value: "bad key": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')
#! metadata.labels: Invalid value: "bad value!": a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')
#! spec.volumes[0].hostPath: Forbidden: may not specify more than 1 volume type
#! spec.volumes[1].secret.secretName: Required value
#! spec.volumes[1].name: Invalid value: "Data": a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')
#! spec.containers[0].imagePullPolicy: Unsupported value: "Sometimes": supported values: "Always", "IfNotPresent", "Never"
#! spec.containers[0].ports[0].name: Invalid value: "way-too-long-a-port-name": must be no more than 15 characters
#! spec.containers[0].ports[0].containerPort: Invalid value: 99999: must be between 1 and 65535, inclusive
#! spec.containers[0].ports[1].protocol: Unsupported value: "ICMP": supported values: "SCTP", "TCP", "UDP"
#! spec.containers[0].env[0].name: Invalid value: "A=B": a valid environment variable name must consist only of printable ASCII characters other than '='
#! spec.containers[0].env[1].valueFrom.fieldRef.fieldPath: Invalid value: "spec.nothing": error converting fieldPath: field label not supported: spec.nothing
#! spec.containers[0].env[1].valueFrom: Invalid value: "": may not be specified when `value` is not empty
#! spec.containers[0].env[2].name: Required value
#! spec.containers[0].env[2].valueFrom: Invalid value: "": must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`
#! spec.containers[0].livenessProbe: Required value: must specify a handler type
#! spec.containers[0].livenessProbe.periodSeconds: Invalid value: -1: must be greater than or equal to 0
#! spec.containers[0].livenessProbe.successThreshold: Invalid value: 2: must be 1
#! spec.containers[0].readinessProbe.httpGet.port: Invalid value: "HTTP!": must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)
#! spec.containers[0].readinessProbe.httpGet.port: Invalid value: "HTTP!": must contain at least one letter (a-z)
#! spec.containers[1].image: Required value
#! spec.containers[1].name: Duplicate value: "web"
#! spec.restartPolicy: Unsupported value: "Sometimes": supported values: "Always", "OnFailure", "Never"
#! spec.dnsPolicy: Unsupported value: "Never": supported values: "ClusterFirstWithHostNet", "ClusterFirst", "Default", "None"
#! spec.tolerations[0].operator: Invalid value: "Equal": operator must be Exists when `key` is empty, which means "match all values and all keys"
#! spec.tolerations[1].operator: Invalid value: "b": value must be empty when `operator` is 'Exists'
#! spec.containers[0].volumeMounts[0].name: Not found: "nothing"
#! spec.containers[0].volumeMounts[1].name: Not found: "nothing"
#! spec.containers[0].volumeMounts[1].mountPath: Invalid value: "/a": must be unique
#! spec.containers[0].volumeMounts.subPath: Invalid value: "../b": must not contain '..'
#! spec.containers[0].resources.limits[odd]: Invalid value: "odd": must be a standard resource type or fully qualified
#! spec.containers[0].resources.limits[odd]: Invalid value: "odd": must be a standard resource for containers
#! spec.containers[0].resources.requests[memory]: Invalid value: -5: must be greater than or equal to 0
#! spec.containers[0].resources.requests[odd]: Invalid value: "odd": must be a standard resource type or fully qualified
#! spec.containers[0].resources.requests[odd]: Invalid value: "odd": must be a standard resource for containers
#! spec.containers[0].resources.requests: Invalid value: "2": must be less than or equal to cpu limit of 1
#! spec.containers[0].image: Invalid value: " nginx": must not have leading or trailing whitespace
