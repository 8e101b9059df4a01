# In the manner of cert-manager: many optional fields, conditions in columns, selectable fields.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: certificates.certs.example.com
  labels: {app.kubernetes.io/name: certs}
spec:
  group: certs.example.com
  scope: Namespaced
  names: {kind: Certificate, listKind: CertificateList, plural: certificates, singular: certificate, shortNames: [crt, crts], categories: [certs]}
  versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      selectableFields:
        - jsonPath: .spec.issuerRef.name
      additionalPrinterColumns:
        - {jsonPath: '.status.conditions[?(@.type == "Ready")].status', name: Ready, type: string}
        - {jsonPath: .spec.secretName, name: Secret, type: string}
        - {jsonPath: .spec.issuerRef.name, name: Issuer, type: string, priority: 1}
        - {jsonPath: '.status.conditions[?(@.type == "Ready")].message', name: Status, type: string, priority: 1}
        - {jsonPath: .status.notAfter, name: Expires, type: date, description: When it ends.}
        - {jsonPath: .status.revision, name: Revision, type: integer}
        - {jsonPath: .spec.isCA, name: CA, type: boolean}
        - {jsonPath: .metadata.creationTimestamp, name: Age, type: date}
      schema:
        openAPIV3Schema:
          description: A Certificate is kept in a Secret and renewed in time.
          type: object
          properties:
            apiVersion: {type: string}
            kind: {type: string}
            metadata: {type: object}
            spec:
              description: Specification of what is wanted.
              type: object
              required: [issuerRef, secretName]
              properties:
                secretName: {description: Name of the Secret., type: string}
                commonName: {type: string}
                dnsNames: {description: Names of the certificate., type: array, items: {type: string}, x-kubernetes-list-type: atomic}
                duration: {type: string}
                isCA: {type: boolean}
                issuerRef:
                  type: object
                  required: [name]
                  properties: {group: {type: string}, kind: {type: string}, name: {type: string}}
                  x-kubernetes-map-type: atomic
                privateKey:
                  type: object
                  properties:
                    algorithm: {type: string, enum: [RSA, ECDSA, Ed25519]}
                    rotationPolicy: {type: string, enum: [Never, Always]}
                    size: {type: integer}
                secretTemplate:
                  type: object
                  properties:
                    annotations: {type: object, additionalProperties: {type: string}}
                    labels: {type: object, additionalProperties: {type: string}}
                usages: {type: array, items: {type: string, enum: [signing, digital signature, server auth, client auth]}}
            status:
              type: object
              properties:
                conditions:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [status, type]
                    properties:
                      lastTransitionTime: {type: string, format: date-time}
                      message: {type: string}
                      reason: {type: string}
                      status: {type: string, enum: ['True', 'False', Unknown]}
                      type: {type: string}
                notAfter: {type: string, format: date-time}
                revision: {type: integer}
