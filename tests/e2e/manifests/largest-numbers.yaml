# The largest numbers that the API takes. The quota keeps the workloads from making pods.
apiVersion: v1
kind: List
items:
  - { apiVersion: v1, kind: Namespace, metadata: { name: largest } }
  - apiVersion: v1
    kind: Pod
    metadata: { name: waits, namespace: largest, labels: &labels { app: largest } }
    spec:
      activeDeadlineSeconds: 2147483647
      terminationGracePeriodSeconds: 9223372036854775807
      tolerations: [{ operator: Exists, effect: NoExecute, tolerationSeconds: 9223372036854775807 }]
      topologySpreadConstraints:
        - { maxSkew: 2147483647, minDomains: 2147483647, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: {} }
        - { maxSkew: 2147483647, topologyKey: kubernetes.io/os, whenUnsatisfiable: ScheduleAnyway, labelSelector: {} }
      volumes:
        - { name: disk, emptyDir: { sizeLimit: 9E } }
        - { name: memory, emptyDir: { medium: Memory, sizeLimit: 9E } }
        - { name: token, projected: { sources: [{ serviceAccountToken: { path: token, expirationSeconds: 4294967296 } }] } }
      containers:
        - name: main
          image: &image balsa.local/busybox:1
          command: &command [sh, -c, "trap exit TERM; sleep 1000 & wait"]
          volumeMounts: [{ name: disk, mountPath: /d }, { name: memory, mountPath: /m }, { name: token, mountPath: /t }]
          lifecycle: { preStop: { exec: { command: ["true"] } } }
          livenessProbe: { exec: { command: ["true"] }, periodSeconds: 2147483647, timeoutSeconds: 2147483647, failureThreshold: 2147483647 }
          readinessProbe: { exec: { command: ["true"] }, initialDelaySeconds: 2147483647, successThreshold: 2147483647 }
  - apiVersion: v1
    kind: Pod
    metadata: { name: restarts, namespace: largest }
    spec:
      containers:
        - name: main
          image: *image
          command: *command
          livenessProbe: { exec: { command: ["false"] }, periodSeconds: 1, terminationGracePeriodSeconds: 9223372036854775807 }
  - apiVersion: v1
    kind: Pod
    metadata: { name: limits, namespace: largest }
    spec:
      containers:
        - name: a
          image: *image
          command: *command
          env: [{ name: CPU, valueFrom: { resourceFieldRef: { resource: limits.cpu, divisor: 1m } } }]
          resources: &limited
            requests: { cpu: 1m, memory: 1Mi, ephemeral-storage: "1" }
            limits: &most { cpu: 9E, memory: 9E, ephemeral-storage: 9E }
        - { name: b, image: *image, command: *command, resources: *limited }
        - { name: c, image: *image, command: *command, resources: *limited }
  - apiVersion: v1
    kind: Pod
    metadata: { name: requests, namespace: largest }
    spec:
      initContainers: &sidecars [{ name: side, image: *image, restartPolicy: Always, resources: { limits: *most } }]
      containers: &large
        - { name: a, image: *image, resources: { limits: *most } }
        - { name: b, image: *image, resources: { limits: { cpu: "1e29", memory: "1e29", a.test/b: 9P } } }
        - { name: c, image: *image, resources: { limits: { cpu: "1e29", memory: "1e29", hugepages-2Mi: 7Ei } } }
  - apiVersion: v1
    kind: Pod
    metadata: { name: bound, namespace: largest }
    spec: { nodeName: node-1, initContainers: *sidecars, containers: *large }
  - apiVersion: v1
    kind: ResourceQuota
    metadata: { name: no-more-pods, namespace: largest }
    spec: { hard: { pods: "0", persistentvolumeclaims: "0", requests.ephemeral-storage: 9E } }
  - apiVersion: apps/v1
    kind: Deployment
    metadata: &named { name: largest, namespace: largest }
    spec:
      replicas: 2147483647
      minReadySeconds: 2147483645
      progressDeadlineSeconds: 2147483646
      revisionHistoryLimit: 2147483647
      strategy: { rollingUpdate: { maxSurge: 2147483647%, maxUnavailable: 2147483647 } }
      selector: &selector { matchLabels: { app: many } }
      template: &template { metadata: { labels: { app: many } }, spec: { containers: [{ name: a, image: *image }] } }
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: *named
    spec:
      replicas: 2147483647
      ordinals: { start: 2147483647 }
      minReadySeconds: 2147483647
      updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 2147483647 } }
      selector: *selector
      template: *template
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: { name: parallel, namespace: largest }
    spec: { replicas: 2147483647, podManagementPolicy: Parallel, selector: *selector, template: *template }
  - apiVersion: apps/v1
    kind: DaemonSet
    metadata: { name: largest, namespace: largest, annotations: { deprecated.daemonset.template.generation: "9223372036854775807" } }
    spec:
      minReadySeconds: 2147483647
      updateStrategy: { rollingUpdate: { maxSurge: 2147483647, maxUnavailable: 0 } }
      selector: *selector
      template: *template
  - apiVersion: batch/v1
    kind: Job
    metadata: *named
    spec: &job
      completionMode: Indexed
      completions: 2147483647
      parallelism: 100000
      backoffLimit: 2147483647
      activeDeadlineSeconds: 9223372036854775807
      ttlSecondsAfterFinished: 2147483647
      successPolicy: { rules: [{ succeededIndexes: 0-2147483646 }] }
      template: &once { spec: { restartPolicy: Never, containers: [{ name: a, image: *image }] } }
  - apiVersion: batch/v1
    kind: Job
    metadata: { name: parallel, namespace: largest }
    spec: { parallelism: 2147483647, template: *once }
  - apiVersion: batch/v1
    kind: CronJob
    metadata: *named
    spec: { schedule: "@every 2562047h", startingDeadlineSeconds: 9223372036854775807, jobTemplate: { spec: *job } }
  - apiVersion: policy/v1
    kind: PodDisruptionBudget
    metadata: *named
    spec: { minAvailable: 2147483647, selector: { matchLabels: *labels } }
  - apiVersion: autoscaling/v2
    kind: HorizontalPodAutoscaler
    metadata: *named
    spec:
      scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: largest }
      maxReplicas: 2147483646
      behavior: { scaleUp: { policies: [{ type: Percent, value: 2147483647, periodSeconds: 1800 }] } }
