# Objects that both servers hold before the first script. No controller manager runs, so none makes the service account.
- collection: /api/v1/namespaces
  object: {metadata: {name: differ}}
- collection: /api/v1/namespaces/differ/serviceaccounts
  object: {metadata: {name: default}}
- collection: /apis/apiextensions.k8s.io/v1/customresourcedefinitions
  serves: /apis/differ.test/v1/widgets
  object:
    metadata: {name: widgets.differ.test}
    spec:
      group: differ.test
      scope: Namespaced
      names: {plural: widgets, kind: Widget}
      versions:
      - name: v1
        served: true
        storage: true
        subresources:
          status: {}
          scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}
        schema:
          openAPIV3Schema:
            type: object
            properties:
              extras: {type: object, x-kubernetes-preserve-unknown-fields: true}
              spec:
                type: object
                required: [size]
                x-kubernetes-validations: [{rule: "!has(self.replicas) || self.replicas <= 100"}]
                properties:
                  size: {type: string, enum: [small, large]}
                  replicas: {type: integer, format: int32, minimum: 0, default: 1}
                  ratio: {type: number, maximum: 1000}
                  id: {type: string, maxLength: 63, pattern: "^[a-z]+$", x-kubernetes-validations: [{rule: self == oldSelf}]}
                  since: {type: string, format: date-time}
                  blob: {type: string, format: byte}
                  note: {type: string, nullable: true}
                  port: {x-kubernetes-int-or-string: true}
                  tags: {type: array, maxItems: 16, x-kubernetes-list-type: set, items: {type: string}}
                  limits: {type: object, additionalProperties: {type: integer}}
                  free: {type: object, x-kubernetes-preserve-unknown-fields: true}
                  embedded: {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true}
                  parts:
                    type: array
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys: [name]
                    items: {type: object, required: [name], properties: {name: {type: string}, spare: {type: boolean, default: false}}}
              status:
                type: object
                properties: {replicas: {type: integer}, phase: {type: string}}
- collection: /api/v1/namespaces/differ/configmaps
  object: {metadata: {name: parameters}, data: {limit: "3", registry: a.test}}
