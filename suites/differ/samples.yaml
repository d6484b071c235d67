# At least one valid object of each kind that clients can create. A kind with several samples gets as many shares of a run.
# `subresources` has a valid body for each: an object of the subresource's own kind, or a merge patch.

# Core
- object:
    apiVersion: v1
    kind: Pod
    metadata: {name: sample, labels: {app: a}}
    spec:
      containers: [{name: a, image: "a:1", resources: {requests: {cpu: 100m}, limits: {cpu: "1", memory: 1Gi}}}]
      automountServiceAccountToken: false
  subresources:
    status:
      status:
        phase: Running
        conditions: [{type: Ready, status: "True", lastTransitionTime: "2020-01-02T03:04:05Z"}]
        podIP: 192.0.2.1
        podIPs: [{ip: 192.0.2.1}]
        hostIP: 192.0.2.2
        hostIPs: [{ip: 192.0.2.2}]
        containerStatuses: [{name: a, image: "a:1", imageID: a, ready: true, restartCount: 0, state: {running: {}}}]
    ephemeralcontainers: {spec: {ephemeralContainers: [{name: debug, image: "a:1", targetContainerName: a}]}}
    resize: {spec: {containers: [{name: a, image: "a:1", resources: {requests: {cpu: 200m}, limits: {cpu: "1", memory: 1Gi}}}]}}
    binding: {apiVersion: v1, kind: Binding, metadata: {name: sample}, target: {kind: Node, name: a}}
    eviction: {apiVersion: policy/v1, kind: Eviction, metadata: {name: sample}}
- object:
    apiVersion: v1
    kind: Pod
    metadata: {name: sample}
    spec:
      initContainers: [{name: init, image: a, restartPolicy: Always}]
      containers:
      - name: a
        image: "a:1"
        ports: [{name: http, containerPort: 80, hostPort: 8080}]
        env:
        - {name: A, value: a}
        - {name: B, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: C, valueFrom: {resourceFieldRef: {resource: limits.cpu, divisor: 1m}}}
        - {name: D, valueFrom: {secretKeyRef: {name: a, key: a}}}
        envFrom: [{prefix: P, configMapRef: {name: a}}]
        livenessProbe: {httpGet: {port: http, path: /, httpHeaders: [{name: A, value: a}]}}
        readinessProbe: {grpc: {port: 81}}
        lifecycle: {preStop: {sleep: {seconds: 1}}}
        securityContext: {runAsUser: 1, capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault}}
      securityContext: {fsGroup: 1, sysctls: [{name: kernel.shm_rmid_forced, value: "1"}]}
      dnsConfig: {nameservers: [192.0.2.1], searches: [a.test], options: [{name: ndots, value: "2"}]}
      hostAliases: [{ip: 192.0.2.1, hostnames: [a.test]}]
- object:
    apiVersion: v1
    kind: Pod
    metadata: {name: sample}
    spec:
      automountServiceAccountToken: false
      containers: [{name: a, image: "a:1", volumeMounts: [{name: a, mountPath: /a, subPath: a}]}]
      volumes:
      - {name: a, emptyDir: {sizeLimit: 1Gi}}
      - {name: b, configMap: {name: a, items: [{key: a, path: a, mode: 256}]}}
      - {name: c, projected: {sources: [{serviceAccountToken: {path: t}}, {downwardAPI: {items: [{path: a, fieldRef: {fieldPath: metadata.name}}]}}]}}
      - {name: d, hostPath: {path: /a}}
      - {name: e, ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}}
- object:
    apiVersion: v1
    kind: Pod
    metadata: {name: sample}
    spec:
      automountServiceAccountToken: false
      containers: [{name: a, image: "a:1"}]
      schedulingGates: [{name: a.test/b}]
      nodeSelector: {a: b}
      tolerations: [{operator: Exists}, {key: a, operator: Equal, value: b, effect: NoExecute, tolerationSeconds: 1}]
      topologySpreadConstraints: [{maxSkew: 1, topologyKey: a, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: a}}}]
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: In, values: [b]}]}]}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, podAffinityTerm: {topologyKey: a, labelSelector: {matchLabels: {app: a}}}}]
- object: {apiVersion: v1, kind: Binding, metadata: {name: sample}, target: {kind: Node, name: a}}
- object:
    apiVersion: v1
    kind: ConfigMap
    metadata:
      name: sample
      labels: {a: b}
      annotations: {a.test/b: c}
      finalizers: [a.test/b]
      ownerReferences: [{apiVersion: v1, kind: Pod, name: a, uid: a, controller: true}]
    data: {a: b}
    binaryData: {c: YQ==}
- object: {apiVersion: v1, kind: Secret, metadata: {name: sample}, type: kubernetes.io/basic-auth, data: {username: YQ==}, stringData: {a: b}}
- object:
    apiVersion: v1
    kind: Endpoints
    metadata: {name: sample}
    subsets: [{addresses: [{ip: 192.0.2.1, hostname: a, nodeName: a}], ports: [{name: a, port: 80}]}]
- object:
    apiVersion: v1
    kind: Event
    metadata: {name: sample}
    involvedObject: {kind: Pod, namespace: differ, name: a}
    reason: Because
    message: a
    type: Normal
    count: 1
    firstTimestamp: "2020-01-02T03:04:05Z"
- object:
    apiVersion: v1
    kind: LimitRange
    metadata: {name: sample}
    spec: {limits: [{type: Container, min: {cpu: 100m}, max: {cpu: "2"}, default: {cpu: "1"}, maxLimitRequestRatio: {cpu: "4"}}]}
- object: {apiVersion: v1, kind: Namespace, metadata: {name: sample}, spec: {finalizers: [a.test/b]}}
  subresources:
    status: {status: {phase: Active, conditions: [{type: A, status: "True"}]}}
- object:
    apiVersion: v1
    kind: Node
    metadata: {name: sample}
    spec: {podCIDR: 192.0.2.0/24, podCIDRs: [192.0.2.0/24], providerID: a, taints: [{key: a, value: b, effect: NoSchedule}]}
  subresources:
    status:
      status:
        capacity: {cpu: "2", pods: "10"}
        addresses: [{type: InternalIP, address: 192.0.2.1}]
        conditions: [{type: Ready, status: "True"}]
- object:
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: sample}
    spec: &claim {accessModes: [ReadWriteOnce], storageClassName: a, resources: {requests: {storage: 1Gi}}}
  subresources:
    status: {status: {phase: Bound, accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, conditions: [{type: Resizing, status: "True"}]}}
- object:
    apiVersion: v1
    kind: PersistentVolume
    metadata: {name: sample}
    spec:
      accessModes: [ReadWriteOnce]
      capacity: {storage: 1Gi}
      csi: {driver: a.test, volumeHandle: a, nodeStageSecretRef: {name: a, namespace: a}}
      nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}}
  subresources:
    status: {status: {phase: Available}}
- object:
    apiVersion: v1
    kind: PodTemplate
    metadata: {name: sample}
    template: &template
      metadata: {labels: {app: a}}
      spec: {containers: [{name: a, image: "a:1"}]}
- object: {apiVersion: v1, kind: ReplicationController, metadata: {name: sample}, spec: {replicas: 2, selector: {app: a}, template: *template}}
  subresources: &replicated
    status: {status: {replicas: 2, readyReplicas: 1, availableReplicas: 1, observedGeneration: 1, conditions: [{type: A, status: "True"}]}}
    scale: &scale {apiVersion: autoscaling/v1, kind: Scale, metadata: {name: sample}, spec: {replicas: 3}}
- object:
    apiVersion: v1
    kind: ResourceQuota
    metadata: {name: sample}
    spec: {hard: {pods: "10", requests.cpu: "2"}, scopes: [NotTerminating], scopeSelector: {matchExpressions: [{scopeName: PriorityClass, operator: In, values: [a]}]}}
  subresources:
    status: {status: {hard: {pods: "10"}, used: {pods: "1"}}}
- object: {apiVersion: v1, kind: ServiceAccount, metadata: {name: sample}, secrets: [{name: a}], imagePullSecrets: [{name: a}]}
  subresources:
    token: {apiVersion: authentication.k8s.io/v1, kind: TokenRequest, spec: {audiences: [a], expirationSeconds: 3600}}
- object: {apiVersion: v1, kind: Service, metadata: {name: sample}, spec: {selector: {app: a}, ports: [{name: a, port: 80, targetPort: http}]}}
- object:
    apiVersion: v1
    kind: Service
    metadata: {name: sample}
    spec: {type: LoadBalancer, externalTrafficPolicy: Local, sessionAffinity: ClientIP, ports: [{name: a, port: 80}, {name: b, port: 53, protocol: UDP, nodePort: 30001}]}
  subresources:
    status: {status: {loadBalancer: {ingress: [{ip: 192.0.2.1, ports: [{port: 80, protocol: TCP}]}]}}}
- object: {apiVersion: v1, kind: Service, metadata: {name: sample}, spec: {type: ExternalName, externalName: a.test}}

# Workloads
- object: {apiVersion: apps/v1, kind: ControllerRevision, metadata: {name: sample}, revision: 1, data: {a: b}}
- object: {apiVersion: apps/v1, kind: DaemonSet, metadata: {name: sample}, spec: {selector: &selector {matchLabels: {app: a}}, template: *template, updateStrategy: {rollingUpdate: {maxUnavailable: 1}}}}
  subresources:
    status: {status: {currentNumberScheduled: 1, desiredNumberScheduled: 1, numberMisscheduled: 0, numberReady: 1, collisionCount: 1}}
- object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: sample}
    spec: {replicas: 2, selector: *selector, template: *template, strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 10%}}}
  subresources: *replicated
- object: {apiVersion: apps/v1, kind: ReplicaSet, metadata: {name: sample}, spec: {replicas: 2, selector: *selector, template: *template}}
  subresources: *replicated
- object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: sample}
    spec: {replicas: 2, serviceName: a, selector: *selector, template: *template, volumeClaimTemplates: [{metadata: {name: a}, spec: *claim}]}
  subresources: *replicated
- object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: sample}
    spec:
      template: &once {spec: {restartPolicy: Never, containers: [{name: a, image: "a:1"}]}}
  subresources:
    status: {status: {active: 1, ready: 1, startTime: "2020-01-02T03:04:05Z", uncountedTerminatedPods: {succeeded: [a]}, conditions: [{type: Suspended, status: "False"}]}}
- object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: sample}
    spec:
      template: *once
      suspend: true
      completionMode: Indexed
      completions: 4
      parallelism: 2
      backoffLimitPerIndex: 1
      podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: [1]}}]}
      successPolicy: {rules: [{succeededIndexes: 0-1}]}
  subresources:
    status: {status: {succeeded: 1, completedIndexes: "0", failedIndexes: "1"}}
- object: {apiVersion: batch/v1, kind: CronJob, metadata: {name: sample}, spec: {schedule: "*/5 * * * *", jobTemplate: {spec: {template: *once}}}}
  subresources:
    status: {status: {active: [{kind: Job, name: a}], lastScheduleTime: "2020-01-02T03:04:05Z"}}
- object:
    apiVersion: autoscaling/v2
    kind: HorizontalPodAutoscaler
    metadata: {name: sample}
    spec:
      scaleTargetRef: &target {apiVersion: apps/v1, kind: Deployment, name: a}
      maxReplicas: 3
      metrics:
      - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}
      - {type: External, external: {metric: {name: a}, target: {type: Value, value: "1"}}}
      behavior: {scaleUp: {policies: [{type: Pods, value: 1, periodSeconds: 10}]}}
  subresources:
    status: {status: {currentReplicas: 1, desiredReplicas: 2, conditions: [{type: AbleToScale, status: "True"}]}}
- object: {apiVersion: autoscaling/v1, kind: HorizontalPodAutoscaler, metadata: {name: sample}, spec: {scaleTargetRef: *target, maxReplicas: 3, targetCPUUtilizationPercentage: 50}}
  subresources:
    status: {status: {currentReplicas: 1, desiredReplicas: 2}}
- object: {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: sample}, spec: {minAvailable: 1, selector: *selector}}
  subresources:
    status:
      status:
        currentHealthy: 1
        desiredHealthy: 1
        disruptionsAllowed: 0
        expectedPods: 1
        conditions: &conditions [{type: A, status: "True", reason: Because, message: a, lastTransitionTime: "2020-01-02T03:04:05Z"}]
- object: {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: sample}, value: 10}
- object: {apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: sample}, handler: a, overhead: {podFixed: {cpu: 100m}}, scheduling: {nodeSelector: {a: b}, tolerations: [{key: a, operator: Exists}]}}
- object: {apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: sample}, spec: {holderIdentity: a, leaseDurationSeconds: 10, renewTime: "2020-01-02T03:04:05.000006Z"}}
- object:
    apiVersion: events.k8s.io/v1
    kind: Event
    metadata: {name: sample}
    eventTime: "2020-01-02T03:04:05.000006Z"
    regarding: {kind: Pod, namespace: differ, name: a}
    reportingController: a.test/b
    reportingInstance: a
    action: Act
    reason: Because
    note: a
    type: Normal

# Network
- object: {apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: sample}, spec: {controller: a.test/b, parameters: {apiGroup: a.test, kind: A, name: a}}}
- object:
    apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata: {name: sample}
    spec:
      tls: [{hosts: [a.test], secretName: a}]
      rules: [{host: a.test, http: {paths: [{path: /a, pathType: Prefix, backend: {service: {name: a, port: {number: 80}}}}]}}]
  subresources:
    status: {status: {loadBalancer: {ingress: [{ip: 192.0.2.1, hostname: a.test}]}}}
- object: {apiVersion: networking.k8s.io/v1, kind: IPAddress, metadata: {name: 192.0.2.1}, spec: {parentRef: {group: a.test, resource: things, name: a}}}
- object:
    apiVersion: networking.k8s.io/v1
    kind: NetworkPolicy
    metadata: {name: sample}
    spec:
      podSelector: *selector
      ingress: [{ports: [{port: 80, endPort: 90}], from: [{ipBlock: {cidr: 192.0.2.0/24, except: [192.0.2.0/28]}}]}]
      egress: [{to: [{namespaceSelector: {matchExpressions: [{key: a, operator: In, values: [b]}]}}]}]
- object: {apiVersion: networking.k8s.io/v1, kind: ServiceCIDR, metadata: {name: sample}, spec: {cidrs: [198.51.100.0/24]}}
  subresources:
    status: {status: {conditions: *conditions}}
- object:
    apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {name: sample}
    addressType: IPv4
    endpoints: [{addresses: [192.0.2.1], conditions: {ready: true}, hostname: a, hints: {forZones: [{name: a}]}}]
    ports: [{name: a, port: 80}]

# Storage
- object: {apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: a.test}, spec: {volumeLifecycleModes: [Persistent], tokenRequests: [{audience: a, expirationSeconds: 600}]}}
- object: {apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: sample}, spec: {drivers: [{name: a.test, nodeID: a, topologyKeys: [a], allocatable: {count: 1}}]}}
- object: {apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, metadata: {name: sample}, storageClassName: a, capacity: 1Gi, nodeTopology: *selector}
- object: {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: sample}, provisioner: a.test/b, parameters: {a: b}, allowedTopologies: [{matchLabelExpressions: [{key: a, values: [b]}]}]}
- object: {apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, metadata: {name: sample}, spec: {attacher: a.test, nodeName: a, source: {persistentVolumeName: a}}}
  subresources:
    status: {status: {attached: true, attachmentMetadata: {a: b}, attachError: {message: a}}}
- object: {apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, metadata: {name: sample}, driverName: a.test, parameters: {a: b}}

# Devices
- object:
    apiVersion: resource.k8s.io/v1
    kind: DeviceClass
    metadata: {name: sample}
    spec: {selectors: [{cel: {expression: device.driver == 'a.test'}}], config: [{opaque: {driver: a.test, parameters: {a: b}}}]}
- object:
    apiVersion: resource.k8s.io/v1
    kind: ResourceClaim
    metadata: {name: sample}
    spec: &devices
      devices:
        requests: [{name: a, exactly: {deviceClassName: a}}, {name: b, firstAvailable: [{name: c, deviceClassName: a}]}]
        constraints: [{requests: [a], matchAttribute: a.test/b}]
  subresources:
    status:
      status:
        allocation: {devices: {results: [{request: a, driver: a.test, pool: a, device: a}]}}
        reservedFor: [{resource: pods, name: a, uid: a}]
        devices: [{driver: a.test, pool: a, device: a, networkData: {ips: [192.0.2.1/24]}}]
- object: {apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, metadata: {name: sample}, spec: {spec: *devices}}
- object:
    apiVersion: resource.k8s.io/v1
    kind: ResourceSlice
    metadata: {name: sample}
    spec:
      driver: a.test
      nodeName: a
      pool: {name: a, generation: 1, resourceSliceCount: 1}
      devices: [{name: a, attributes: {a: {string: b}, v: {version: 1.0.0}}, capacity: {memory: {value: 1Gi}}}]

# Access
- object:
    apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRole
    metadata: {name: sample}
    rules: [{verbs: [get], apiGroups: [""], resources: [pods], resourceNames: [a]}, {verbs: [get], nonResourceURLs: [/a]}]
- object: {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: sample}, rules: [{verbs: [get], apiGroups: [""], resources: [pods]}]}
- object:
    apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRoleBinding
    metadata: {name: sample}
    roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: a}
    subjects: &subjects [{kind: User, name: a}, {kind: ServiceAccount, name: a, namespace: a}]
- object: {apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: sample}, roleRef: {kind: Role, name: a}, subjects: *subjects}
- object: {apiVersion: authentication.k8s.io/v1, kind: SelfSubjectReview, metadata: {}}
- object: {apiVersion: authentication.k8s.io/v1, kind: TokenReview, spec: {token: a, audiences: [a]}}
- object: {apiVersion: authorization.k8s.io/v1, kind: LocalSubjectAccessReview, metadata: {namespace: differ}, spec: {user: a, resourceAttributes: {namespace: differ, verb: get, resource: pods}}}
- object: {apiVersion: authorization.k8s.io/v1, kind: SelfSubjectAccessReview, spec: {nonResourceAttributes: {verb: get, path: /a}}}
- object: {apiVersion: authorization.k8s.io/v1, kind: SelfSubjectRulesReview, spec: {namespace: a}}
- object: {apiVersion: authorization.k8s.io/v1, kind: SubjectAccessReview, spec: {user: a, groups: [b], resourceAttributes: {verb: list, resource: pods, labelSelector: {rawSelector: a=b}}}}
- object:
    apiVersion: certificates.k8s.io/v1
    kind: CertificateSigningRequest
    metadata: {name: sample}
    spec:
      signerName: a.test/b
      usages: [client auth]
      expirationSeconds: 600
      request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlISE1HNENBUUF3RERFS01BZ0dBMVVFQXd3QllUQlpNQk1HQnlxR1NNNDlBZ0VHQ0NxR1NNNDlBd0VIQTBJQQpCRzR0ZTRMRGdMU2J4SVpjbW5QR2IwUEE0VkgzaTBHVG85L2Q3NVlzTmN2Nit3RFhyQXhCdnBITXBoWTBmcjVzCktJWDVHQmJKaGtMYTFsMWFLdmZrSHRtZ0FEQUtCZ2dxaGtqT1BRUURBZ05KQURCR0FpRUF5UmxsN0Y0ZzVURk0KS0ptK0poV0ZjSWFlakhHVFZVTnZzakdVeGtuS3Nza0NJUUQyWlJCSmFySlVaelVhNy93eXc4MEVDMDZkM1dpUQpKM09JZU52RUxSTTRDUT09Ci0tLS0tRU5EIENFUlRJRklDQVRFIFJFUVVFU1QtLS0tLQo=
  subresources:
    approval: {status: {conditions: [{type: Approved, status: "True", reason: Because}]}}
    status: {status: {conditions: [{type: Approved, status: "True", reason: Because}, {type: Failed, status: "True"}]}}

# Extensions of the API server. The namespace `nowhere` never exists, so no server has an address to call.
- object:
    apiVersion: admissionregistration.k8s.io/v1
    kind: MutatingWebhookConfiguration
    metadata: {name: sample}
    webhooks:
    - name: a.b.test
      admissionReviewVersions: [v1]
      sideEffects: None
      clientConfig: {service: {namespace: nowhere, name: a, path: /a}}
      rules: &rules [{operations: [CREATE], apiGroups: [a.test], apiVersions: [v1], resources: [things]}]
- object:
    apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingWebhookConfiguration
    metadata: {name: sample}
    webhooks:
    - {name: a.b.test, admissionReviewVersions: [v1], sideEffects: None, clientConfig: {url: "https://hook.invalid/"}, rules: *rules, matchConditions: [{name: a, expression: "true"}]}
- object:
    apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicy
    metadata: {name: sample}
    spec:
      matchConstraints: {resourceRules: *rules}
      paramKind: {apiVersion: v1, kind: ConfigMap}
      variables: [{name: a, expression: "1"}]
      validations: [{expression: "true", message: a, reason: Invalid}]
      auditAnnotations: [{key: a, valueExpression: "'a'"}]
  subresources:
    status: {status: {observedGeneration: 1, conditions: *conditions, typeChecking: {expressionWarnings: [{fieldRef: spec.a, warning: a}]}}}
- object:
    apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicyBinding
    metadata: {name: sample}
    spec: {policyName: a, validationActions: [Deny], paramRef: {name: a, parameterNotFoundAction: Deny}, matchResources: {resourceRules: *rules}}
- object:
    apiVersion: admissionregistration.k8s.io/v1
    kind: MutatingAdmissionPolicy
    metadata: {name: sample}
    spec:
      matchConstraints: {resourceRules: *rules}
      reinvocationPolicy: Never
      mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{}"}}]
- object: {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingAdmissionPolicyBinding, metadata: {name: sample}, spec: {policyName: a, matchResources: {objectSelector: *selector}}}
- object:
    apiVersion: apiregistration.k8s.io/v1
    kind: APIService
    metadata: {name: v1.sample.test}
    spec: {group: sample.test, version: v1, groupPriorityMinimum: 100, versionPriority: 10, service: {namespace: nowhere, name: a}}
- object:
    apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata: {name: things.a.test}
    spec:
      group: a.test
      scope: Namespaced
      names: {plural: things, kind: Thing, shortNames: [th]}
      versions:
      - name: v1
        served: true
        storage: true
        additionalPrinterColumns: [{name: A, type: string, jsonPath: .spec.a}]
        schema:
          openAPIV3Schema:
            type: object
            properties:
              spec: {type: object, properties: {a: {type: string, default: b}, b: {type: array, items: {type: integer}}}}
- object:
    apiVersion: differ.test/v1
    kind: Widget
    metadata: {name: sample}
    spec:
      size: small
      id: a
      ratio: 0.5
      port: 80
      tags: [a]
      limits: {a: 1}
      parts: [{name: a}]
      free: {a: {b: 1}}
      embedded: {apiVersion: v1, kind: Pod, metadata: {name: a}}
  subresources:
    status: {status: {replicas: 1, phase: a}}
    scale: *scale
- object:
    apiVersion: flowcontrol.apiserver.k8s.io/v1
    kind: FlowSchema
    metadata: {name: sample}
    spec:
      priorityLevelConfiguration: {name: workload-low}
      distinguisherMethod: {type: ByUser}
      rules:
      - subjects: [{kind: User, user: {name: a}}]
        resourceRules: [{verbs: [get], apiGroups: [a.test], resources: [things], namespaces: [a]}]
        nonResourceRules: [{verbs: [get], nonResourceURLs: [/a]}]
- object:
    apiVersion: flowcontrol.apiserver.k8s.io/v1
    kind: PriorityLevelConfiguration
    metadata: {name: sample}
    spec: {type: Limited, limited: {nominalConcurrencyShares: 1, limitResponse: {type: Queue, queuing: {queues: 8, handSize: 2}}}}
  subresources:
    status: {status: {conditions: [{type: A, status: "True"}]}}
- object:
    apiVersion: certificates.k8s.io/v1
    kind: ClusterTrustBundle
    metadata: {name: sample}
    spec:
      trustBundle: |
        -----BEGIN CERTIFICATE-----
        MIIBLjCB4aADAgECAhQA2Xs+qNXV74pLnsjx9rZoLBq7CTAFBgMrZXAwDDEKMAgG
        A1UEAwwBYTAgFw0yNjEyMjgyMTM3NDZaGA8yMTI2MTIwNDIxMzc0NlowDDEKMAgG
        A1UEAwwBYTAqMAUGAytlcAMhAP+39+YFI/gSW3opbYRUMFC6HRVTbBD+Ra7PlIjj
        JbWEo1MwUTAdBgNVHQ4EFgQUpNVbtb6ezIpOfPd6cKtBJEFD+mAwHwYDVR0jBBgw
        FoAUpNVbtb6ezIpOfPd6cKtBJEFD+mAwDwYDVR0TAQH/BAUwAwEB/zAFBgMrZXAD
        QQACJ5SCjdWhFSFbbKKt7XtpMkpjL2gsi4GCCJxES5mrKloRfx4zLQU4LGtTL1Jn
        gOlG15d0UjQhedDrL0uQDiQI
        -----END CERTIFICATE-----
- object:
    apiVersion: certificates.k8s.io/v1
    kind: PodCertificateRequest
    metadata: {name: sample}
    spec:
      {signerName: a.test/b, podName: a, podUID: a, serviceAccountName: a, serviceAccountUID: a, nodeName: a, nodeUID: a,
       stubPKCS10Request: MH8wMwIBADAAMCowBQYDK2VwAyEAgzOhup9z1ixybxwJZw6qOinjY9ffcn8jKJcbtnnYeTKgADAFBgMrZXADQQCGe6daeSbDd1ZTFkmh91OO5fOinpTGCmpH7WeYegNft1cgTLw/zGKKj4jhpx6wjPnKJ4d3jzOPI0Zt4ugBMQ8I}
- object: {apiVersion: resource.k8s.io/v1, kind: DeviceTaintRule, metadata: {name: sample}, spec: {deviceSelector: {driver: a.test}, taint: {key: a, effect: NoSchedule}}}
- object: {apiVersion: storagemigration.k8s.io/v1, kind: StorageVersionMigration, metadata: {name: sample}, spec: {resource: {group: apps, resource: deployments}}}
