# One object of each kind that a client may write, with zeros, falses and empty texts wherever those say something.
apiVersion: v1
kind: ConfigMap
metadata: {name: x, labels: {empty: ""}, annotations: {empty: ""}}
immutable: false
data: {a: b, empty: ""}
binaryData: {bytes: AAEC, none: ""}
---
apiVersion: v1
kind: Secret
metadata: {name: x}
immutable: false
data: {a: Yg==, empty: ""}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: x}
automountServiceAccountToken: false
---
apiVersion: v1
kind: Service
metadata: {name: x}
spec:
  selector: {a: b}
  allocateLoadBalancerNodePorts: false
  type: LoadBalancer
  sessionAffinity: ClientIP
  sessionAffinityConfig: {clientIP: {timeoutSeconds: 1}}
  ports: [{name: a, port: 80}, {name: b, port: 81, targetPort: web, appProtocol: h2c}]
---
apiVersion: v1
kind: Endpoints
metadata: {name: x}
subsets: [{addresses: [{ip: 192.0.2.7, hostname: ""}], notReadyAddresses: [{ip: 192.0.2.8}], ports: [{port: 80}]}]
---
apiVersion: v1
kind: Pod
metadata: {name: x, finalizers: [example.com/hold]}
spec:
  terminationGracePeriodSeconds: 0
  automountServiceAccountToken: false
  enableServiceLinks: false
  shareProcessNamespace: false
  setHostnameAsFQDN: false
  hostUsers: true
  securityContext: {runAsUser: 0, runAsGroup: 0, fsGroup: 0, runAsNonRoot: false, supplementalGroups: [0, 7], sysctls: [{name: net.ipv4.ip_local_port_range, value: "1024 65535"}]}
  tolerations: [{key: a, operator: Exists, effect: NoExecute, tolerationSeconds: 0}]
  topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {a: ""}}}]
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]
      preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchFields: [{key: metadata.name, operator: In, values: [here]}]}}]
  dnsConfig: {options: [{name: ndots, value: "0"}, {name: rotate}]}
  initContainers: [{name: i, image: a, restartPolicy: Always}]
  containers:
    - name: a
      image: a
      command: [""]
      env: [{name: A, value: ""}, {name: B, valueFrom: {configMapKeyRef: {name: a, key: b, optional: false}}}, {name: C, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}, {name: D, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
      envFrom: [{prefix: A, secretRef: {name: a, optional: false}}]
      ports: [{containerPort: 80, name: web}]
      resources: {limits: {cpu: "0", memory: 1Gi}, requests: {cpu: "0"}}
      securityContext: {privileged: false, readOnlyRootFilesystem: false, allowPrivilegeEscalation: false, runAsUser: 0, capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault}}
      livenessProbe: {httpGet: {port: web}, initialDelaySeconds: 0}
      readinessProbe: {grpc: {port: 80, service: ""}}
      startupProbe: {exec: {command: [a]}}
      lifecycle: {preStop: {sleep: {seconds: 0}}}
      volumeMounts: [{name: e, mountPath: /e, readOnly: false, recursiveReadOnly: Disabled}]
  volumes:
    - {name: e, emptyDir: {}}
    - {name: f, emptyDir: {medium: Memory, sizeLimit: "0"}}
    - {name: h, hostPath: {path: /a, type: ""}}
    - {name: s, secret: {secretName: a, defaultMode: 0, optional: false, items: [{key: a, path: b, mode: 0}]}}
    - {name: p, projected: {defaultMode: 0, sources: [{serviceAccountToken: {path: t, expirationSeconds: 600}}, {downwardAPI: {items: [{path: l, fieldRef: {fieldPath: metadata.labels}}]}}]}}
    - {name: c, csi: {driver: a.example.com, readOnly: false, fsType: ""}}
---
apiVersion: v1
kind: PodTemplate
metadata: {name: x}
template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: a}]}}
---
apiVersion: v1
kind: ReplicationController
metadata: {name: x}
spec: {replicas: 0, selector: {a: b}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: a}]}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: x}
spec: {accessModes: [ReadWriteOnce], storageClassName: "", resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: x}
spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, local: {path: /a}, nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: x}
spec: {hard: {services.loadbalancers: "100"}}
---
apiVersion: v1
kind: LimitRange
metadata: {name: x}
spec: {limits: [{type: PersistentVolumeClaim, min: {storage: "0"}}]}
---
apiVersion: v1
kind: Node
metadata: {name: x}
spec: {unschedulable: true, taints: [{key: a, effect: NoSchedule}]}
---
apiVersion: v1
kind: Namespace
metadata: {name: x}
---
apiVersion: v1
kind: Event
metadata: {name: x}
involvedObject: {kind: Pod, name: a, namespace: default}
reason: Because
count: 0
firstTimestamp: "2026-01-02T03:04:05Z"
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: x}
spec:
  replicas: 0
  revisionHistoryLimit: 0
  progressDeadlineSeconds: 600
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  selector: {matchLabels: {a: b}, matchExpressions: [{key: c, operator: DoesNotExist}]}
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: a}]}}
---
apiVersion: apps/v1
kind: ReplicaSet
metadata: {name: x}
spec: {replicas: 0, selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: a}]}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: x}
spec:
  replicas: 0
  serviceName: a
  ordinals: {start: 0}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}
  selector: {matchLabels: {a: b}}
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: a}]}}
  volumeClaimTemplates: [{metadata: {name: v}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: x}
spec: {revisionHistoryLimit: 0, updateStrategy: {rollingUpdate: {maxUnavailable: 0, maxSurge: 1}}, selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: a}]}}}
---
apiVersion: apps/v1
kind: ControllerRevision
metadata: {name: x}
revision: 0
data: {spec: {a: 0, b: null, c: [1.5, ""]}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: x}
spec:
  parallelism: 0
  completions: 1
  backoffLimit: 0
  ttlSecondsAfterFinished: 0
  completionMode: Indexed
  backoffLimitPerIndex: 0
  maxFailedIndexes: 0
  suspend: true
  template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: x}
spec: {schedule: "0 0 1 1 *", startingDeadlineSeconds: 0, successfulJobsHistoryLimit: 0, failedJobsHistoryLimit: 0, suspend: false, jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: x}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: x}
  maxReplicas: 3
  behavior: {scaleDown: {stabilizationWindowSeconds: 0, policies: [{type: Pods, value: 1, periodSeconds: 1}]}}
  metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}, {type: Pods, pods: {metric: {name: a}, target: {type: AverageValue, averageValue: 100m}}}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: x}
spec: {maxUnavailable: 0, selector: {}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: x}
spec:
  ingressClassName: a
  defaultBackend: {service: {name: a, port: {number: 80}}}
  rules: [{host: a.example.com, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: a, port: {name: web}}}}]}}, {host: b.example.com}]
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: x}
spec: {controller: example.com/a, parameters: {kind: A, name: a, scope: Cluster}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: x}
spec: {podSelector: {}, ingress: [{}, {from: [{namespaceSelector: {}}, {ipBlock: {cidr: 192.0.2.0/24, except: [192.0.2.1/32]}}], ports: [{port: 80, endPort: 90}, {port: web}, {}]}], egress: [{to: [{podSelector: {}}]}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: x}
addressType: IPv4
endpoints: [{addresses: [192.0.2.1], conditions: {ready: false, serving: false, terminating: false}}, {addresses: [192.0.2.2], conditions: {}, hints: {forZones: [{name: a}]}}]
ports: [{name: "", port: 80, protocol: TCP}]
---
apiVersion: events.k8s.io/v1
kind: Event
metadata: {name: newer}
eventTime: "2026-01-02T03:04:05.000006Z"
reportingController: a.example.com
reportingInstance: a
action: Doing
reason: Because
type: Normal
regarding: {kind: Pod, name: a, namespace: default}
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: x}
spec: {holderIdentity: "", leaseTransitions: 0, leaseDurationSeconds: 15, renewTime: "2026-01-02T03:04:05.123456Z"}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: x}
rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: x}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: x}
subjects: [{kind: ServiceAccount, name: a, namespace: default}, {kind: User, name: a}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: x}
aggregationRule: {clusterRoleSelectors: [{matchLabels: {none: such}}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: x}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: x}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: x}
value: 0
globalDefault: false
preemptionPolicy: Never
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: x}
provisioner: example.com/a
allowVolumeExpansion: false
parameters: {a: ""}
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: x}
spec: {attachRequired: false, podInfoOnMount: false, requiresRepublish: false, seLinuxMount: false, storageCapacity: false}
---
apiVersion: storage.k8s.io/v1
kind: CSINode
metadata: {name: x}
spec: {drivers: [{name: a.example.com, nodeID: a, topologyKeys: [zone], allocatable: {count: 0}}]}
---
apiVersion: storage.k8s.io/v1
kind: CSIStorageCapacity
metadata: {name: x}
storageClassName: x
capacity: "0"
nodeTopology: {}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttachment
metadata: {name: x}
spec: {attacher: a.example.com, nodeName: a, source: {persistentVolumeName: x}}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttributesClass
metadata: {name: x}
driverName: a.example.com
parameters: {a: b}
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: {name: x}
handler: runc
overhead: {podFixed: {cpu: "0"}}
---
apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata: {name: x}
spec:
  signerName: example.com/a
  usages: [client auth]
  expirationSeconds: 600
  request: REQUEST
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: x}
webhooks:
  - name: a.example.com
    clientConfig: {url: "https://192.0.2.1/", caBundle: ""}
    failurePolicy: Ignore
    timeoutSeconds: 1
    admissionReviewVersions: [v1]
    sideEffects: None
    rules: [{apiGroups: [none.example.com], apiVersions: ["*"], resources: [none], operations: [CREATE], scope: "*"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: x}
webhooks:
  - name: a.example.com
    clientConfig: {service: {namespace: default, name: a, port: 443}}
    failurePolicy: Ignore
    admissionReviewVersions: [v1]
    sideEffects: None
    rules: [{apiGroups: [none.example.com], apiVersions: ["*"], resources: [none], operations: [CREATE]}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: x}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [none.example.com], apiVersions: ["*"], resources: [none], operations: [CREATE]}]}
  variables: [{name: a, expression: "1"}]
  validations: [{expression: "variables.a == 1", message: ""}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: x}
spec: {policyName: x, validationActions: [Warn], matchResources: {namespaceSelector: {}}}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata: {name: x}
spec: {priorityLevelConfiguration: {name: catch-all}, matchingPrecedence: 9000, rules: [{subjects: [{kind: User, user: {name: a}}], nonResourceRules: [{verbs: [get], nonResourceURLs: [/a]}]}]}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata: {name: x}
spec: {type: Limited, limited: {nominalConcurrencyShares: 0, lendablePercent: 0, borrowingLimitPercent: 0, limitResponse: {type: Reject}}}
---
apiVersion: networking.k8s.io/v1
kind: ServiceCIDR
metadata: {name: x}
spec: {cidrs: [198.51.100.0/24]}
---
apiVersion: networking.k8s.io/v1
kind: IPAddress
metadata: {name: 203.0.113.9}
spec: {parentRef: {resource: services, namespace: default, name: a}}
---
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: x}
spec: {selectors: [{cel: {expression: "true"}}], config: [{opaque: {driver: a.example.com, parameters: {a: 0}}}]}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: {name: x}
spec: {devices: {requests: [{name: a, exactly: {deviceClassName: x, adminAccess: false}}]}}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaimTemplate
metadata: {name: x}
spec: {spec: {devices: {requests: [{name: a, firstAvailable: [{name: b, deviceClassName: x}]}]}}}
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: x}
spec: {driver: a.example.com, nodeName: a, pool: {name: a, generation: 0, resourceSliceCount: 1}, devices: [{name: a, attributes: {a: {int: 0}, b: {bool: false}, c: {string: ""}}, capacity: {m: {value: "0"}}}]}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, singular: widget, kind: Widget, listKind: WidgetList}
  versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}, scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}}
      schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {replicas: {type: integer, minimum: 0, default: 0}, any: {x-kubernetes-preserve-unknown-fields: true}}}, status: {type: object, properties: {replicas: {type: integer}}}}}}
