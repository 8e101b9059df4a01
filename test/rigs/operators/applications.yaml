# In the manner of Argo's definitions: no status subresource, values of any form, whole objects inside of objects.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: applications.delivery.example.com
spec:
  group: delivery.example.com
  names: {kind: Application, listKind: ApplicationList, plural: applications, shortNames: [app, apps], singular: application}
  scope: Namespaced
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources: {}
      additionalPrinterColumns:
        - {jsonPath: .status.sync.status, name: Sync Status, type: string}
        - {jsonPath: .status.health, name: Health Status, type: string}
      schema:
        openAPIV3Schema:
          type: object
          required: [metadata, spec]
          properties:
            apiVersion: {type: string}
            kind: {type: string}
            metadata: {type: object}
            operation:
              type: object
              properties:
                retry: {type: object, properties: {limit: {type: integer, format: int64}}}
            spec:
              type: object
              required: [destination, project]
              properties:
                destination: {type: object, properties: {name: {type: string}, namespace: {type: string}, server: {type: string}}}
                project: {type: string}
                source:
                  type: object
                  required: [repoURL]
                  properties:
                    repoURL: {type: string}
                    helm:
                      type: object
                      properties:
                        values: {type: string}
                        valuesObject: {type: object, x-kubernetes-preserve-unknown-fields: true}
                manifests:
                  type: array
                  items: {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true}
            status:
              type: object
              properties:
                health: {type: string}
                reconciledAt: {type: string, format: date-time}
                sync: {type: object, required: [status], properties: {status: {type: string}, revision: {type: string}}}
