# In the manner of the Prometheus operator: int-or-string, scale, embedded pod parts, quantities.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations: {controller-gen.kubebuilder.io/version: v0.17.1}
  name: monitors.monitoring.example.com
spec:
  group: monitoring.example.com
  names: {categories: [monitoring-operator], kind: Monitor, listKind: MonitorList, plural: monitors, shortNames: [mon], singular: monitor}
  scope: Namespaced
  versions:
    - name: v1
      served: true
      storage: true
      subresources:
        scale: {labelSelectorPath: .status.selector, specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}
        status: {}
      additionalPrinterColumns:
        - {jsonPath: .spec.replicas, name: Desired, type: integer}
        - {jsonPath: .status.ratio, name: Ratio, type: number}
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            apiVersion: {type: string}
            kind: {type: string}
            metadata: {type: object}
            spec:
              type: object
              properties:
                replicas: {type: integer, format: int32}
                retention: {type: string, default: 24h, pattern: '^(0|(([0-9]+)y)?(([0-9]+)w)?(([0-9]+)d)?(([0-9]+)h)?(([0-9]+)m)?(([0-9]+)s)?(([0-9]+)ms)?)$'}
                targetPort:
                  anyOf: [{type: integer}, {type: string}]
                  x-kubernetes-int-or-string: true
                resources:
                  type: object
                  properties:
                    limits: &amounts
                      type: object
                      additionalProperties:
                        anyOf: [{type: integer}, {type: string}]
                        pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                        x-kubernetes-int-or-string: true
                    requests: *amounts
                endpoints:
                  type: array
                  items:
                    type: object
                    properties:
                      port: {type: string}
                      interval: {type: string}
                      honorLabels: {type: boolean}
                      params: {type: object, additionalProperties: {type: array, items: {type: string}}}
                namespaceSelector: {type: object, properties: {any: {type: boolean}, matchNames: {type: array, items: {type: string}}}}
                selector:
                  type: object
                  x-kubernetes-map-type: atomic
                  properties:
                    matchLabels: {type: object, additionalProperties: {type: string}}
                    matchExpressions:
                      type: array
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        required: [key, operator]
                        properties: {key: {type: string}, operator: {type: string}, values: {type: array, items: {type: string}, x-kubernetes-list-type: atomic}}
            status:
              type: object
              properties: {replicas: {type: integer, format: int32}, selector: {type: string}, ratio: {type: number}}
