# In the manner of the Gateway API: unions, cross-field rules in CEL, map and set lists, standard and experimental versions.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: routes.gateway.example.com
  annotations:
    gateway.example.com/bundle-version: v1.2.0
    gateway.example.com/channel: standard
spec:
  group: gateway.example.com
  names:
    kind: Route
    listKind: RouteList
    plural: routes
    singular: route
    shortNames: [rt]
    categories: [gateway-api]
  scope: Namespaced
  versions:
    - name: v1
      served: true
      storage: true
      additionalPrinterColumns:
        - {jsonPath: .spec.hostnames, name: Hostnames, type: string}
        - {jsonPath: .metadata.creationTimestamp, name: Age, type: date}
      subresources: {status: {}}
      schema: &schema
        openAPIV3Schema:
          description: Route says which requests go to which Services.
          type: object
          required: [spec]
          properties:
            apiVersion: {description: The version of this form., type: string}
            kind: {description: The kind., type: string}
            metadata: {type: object}
            spec:
              description: Spec is what is wanted.
              type: object
              properties:
                hostnames:
                  description: Hostnames that the Host header is matched against.
                  type: array
                  maxItems: 16
                  items:
                    type: string
                    minLength: 1
                    maxLength: 253
                    pattern: ^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                parentRefs:
                  type: array
                  maxItems: 32
                  items:
                    type: object
                    required: [name]
                    properties:
                      group:
                        type: string
                        default: gateway.example.com
                        maxLength: 253
                        pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      kind: {type: string, default: Gateway, minLength: 1, maxLength: 63, pattern: '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$'}
                      name: {type: string, minLength: 1, maxLength: 253}
                      namespace: {type: string, minLength: 1, maxLength: 63, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'}
                      port: {type: integer, format: int32, minimum: 1, maximum: 65535}
                      sectionName: {type: string, minLength: 1, maxLength: 253}
                  x-kubernetes-validations:
                    - message: sectionName must be specified when parentRefs includes 2 or more references to the same parent
                      rule: >-
                        self.all(p1, self.all(p2, p1.group == p2.group && p1.kind == p2.kind && p1.name == p2.name
                        && (((!has(p1.__namespace__) || p1.__namespace__ == '') && (!has(p2.__namespace__) || p2.__namespace__ == ''))
                        || (has(p1.__namespace__) && has(p2.__namespace__) && p1.__namespace__ == p2.__namespace__ ))
                        ? ((!has(p1.sectionName) || p1.sectionName == '') == (!has(p2.sectionName) || p2.sectionName == '')) : true))
                    - message: sectionName must be unique when parentRefs includes 2 or more references to the same parent
                      rule: >-
                        self.all(p1, self.exists_one(p2, p1.group == p2.group && p1.kind == p2.kind && p1.name == p2.name
                        && (((!has(p1.__namespace__) || p1.__namespace__ == '') && (!has(p2.__namespace__) || p2.__namespace__ == ''))
                        || (has(p1.__namespace__) && has(p2.__namespace__) && p1.__namespace__ == p2.__namespace__ ))
                        && (((!has(p1.sectionName) || p1.sectionName == '') && (!has(p2.sectionName) || p2.sectionName == ''))
                        || (has(p1.sectionName) && has(p2.sectionName) && p1.sectionName == p2.sectionName))))
                rules:
                  type: array
                  minItems: 1
                  maxItems: 16
                  default: [{matches: [{path: {type: PathPrefix, value: /}}]}]
                  x-kubernetes-validations:
                    - message: While 16 rules and 64 matches per rule are allowed, the total number of matches across all rules in a route must be less than 128
                      rule: '(self.size() > 0 ? self[0].matches.size() : 0) + (self.size() > 1 ? self[1].matches.size() : 0) <= 128'
                  items:
                    type: object
                    x-kubernetes-validations:
                      - message: RequestRedirect filter must not be used together with backendRefs
                        rule: >-
                          (has(self.backendRefs) && size(self.backendRefs) > 0) ?
                          (!has(self.filters) || self.filters.all(f, !has(f.requestRedirect))): true
                    properties:
                      backendRefs:
                        type: array
                        maxItems: 16
                        items:
                          type: object
                          required: [name]
                          x-kubernetes-validations:
                            - message: Must have port for Service reference
                              rule: '(size(self.group) == 0 && self.kind == ''Service'') ? has(self.port) : true'
                          properties:
                            group: {type: string, default: '', maxLength: 253}
                            kind: {type: string, default: Service, minLength: 1, maxLength: 63}
                            name: {type: string, minLength: 1, maxLength: 253}
                            namespace: {type: string, minLength: 1, maxLength: 63}
                            port: {type: integer, format: int32, minimum: 1, maximum: 65535}
                            weight: {type: integer, format: int32, default: 1, minimum: 0, maximum: 1000000}
                      filters:
                        type: array
                        maxItems: 16
                        x-kubernetes-validations:
                          - {message: RequestRedirect filter cannot be repeated, rule: 'self.filter(f, f.type == ''RequestRedirect'').size() <= 1'}
                        items:
                          type: object
                          required: [type]
                          x-kubernetes-validations:
                            - {message: filter.requestRedirect must be nil if the filter.type is not RequestRedirect, rule: '!(has(self.requestRedirect) && self.type != ''RequestRedirect'')'}
                            - {message: filter.requestRedirect must be specified for RequestRedirect filter.type, rule: '!(!has(self.requestRedirect) && self.type == ''RequestRedirect'')'}
                          properties:
                            type: {type: string, enum: [RequestHeaderModifier, RequestRedirect]}
                            requestRedirect:
                              type: object
                              properties:
                                scheme: {type: string, enum: [http, https]}
                                statusCode: {type: integer, default: 302, enum: [301, 302]}
                            requestHeaderModifier:
                              type: object
                              properties:
                                set:
                                  type: array
                                  maxItems: 16
                                  x-kubernetes-list-type: map
                                  x-kubernetes-list-map-keys: [name]
                                  items:
                                    type: object
                                    required: [name, value]
                                    properties:
                                      name: {type: string, minLength: 1, maxLength: 256, pattern: "^[A-Za-z0-9!#$%&'*+\\-.^_\\x60|~]+$"}
                                      value: {type: string, minLength: 1, maxLength: 4096}
                                remove: {type: array, maxItems: 16, x-kubernetes-list-type: set, items: {type: string}}
                      matches:
                        type: array
                        maxItems: 64
                        default: [{path: {type: PathPrefix, value: /}}]
                        items:
                          type: object
                          properties:
                            path:
                              type: object
                              default: {type: PathPrefix, value: /}
                              properties:
                                type: {type: string, default: PathPrefix, enum: [Exact, PathPrefix, RegularExpression]}
                                value: {type: string, default: /, maxLength: 1024}
                              x-kubernetes-validations:
                                - message: value must be an absolute path and start with '/' when type one of ['Exact', 'PathPrefix']
                                  rule: '(self.type in [''Exact'',''PathPrefix'']) ? self.value.startsWith(''/'') : true'
                                - message: must only contain valid characters (matching ^(?:[-A-Za-z0-9/._~!$&'()*+,;=:@]|[%][0-9a-fA-F]{2})+$) for types ['Exact', 'PathPrefix']
                                  rule: '(self.type in [''Exact'',''PathPrefix'']) ? self.value.matches(r"""^(?:[-A-Za-z0-9/._~!$&''()*+,;=:@]|[%][0-9a-fA-F]{2})+$""") : true'
                      timeouts:
                        type: object
                        properties:
                          backendRequest: {type: string, pattern: '^([0-9]{1,5}(h|m|s|ms)){1,4}$'}
                          request: {type: string, pattern: '^([0-9]{1,5}(h|m|s|ms)){1,4}$'}
                        x-kubernetes-validations:
                          - message: backendRequest timeout cannot be longer than request timeout
                            rule: '!(has(self.request) && has(self.backendRequest) && duration(self.request) != duration(''0s'') && duration(self.backendRequest) > duration(self.request))'
            status:
              type: object
              required: [parents]
              properties:
                parents:
                  type: array
                  maxItems: 32
                  items:
                    type: object
                    required: [controllerName]
                    properties:
                      controllerName: {type: string, minLength: 1, maxLength: 253}
                      conditions:
                        type: array
                        minItems: 1
                        maxItems: 8
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys: [type]
                        items:
                          type: object
                          required: [lastTransitionTime, message, reason, status, type]
                          properties:
                            lastTransitionTime: {type: string, format: date-time}
                            message: {type: string, maxLength: 32768}
                            observedGeneration: {type: integer, format: int64, minimum: 0}
                            reason: {type: string, minLength: 1, maxLength: 1024, pattern: '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$'}
                            status: {type: string, enum: ['True', 'False', Unknown]}
                            type: {type: string, maxLength: 316}
    - name: v1beta1
      served: true
      storage: false
      deprecated: true
      deprecationWarning: gateway.example.com/v1beta1 Route is deprecated; use gateway.example.com/v1
      additionalPrinterColumns:
        - {jsonPath: .spec.hostnames, name: Hostnames, type: string}
        - {jsonPath: .metadata.creationTimestamp, name: Age, type: date}
      subresources: {status: {}}
      schema: *schema
