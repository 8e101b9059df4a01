# Objects in the states that rules depend on. A status is written after the creation. To those named `open`, structs are added too.
apiVersion: v1
kind: PersistentVolume
metadata: {name: open}
spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}}
---
apiVersion: v1
kind: PersistentVolume
spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, volumeAttributesClassName: a, csi: {driver: a.example.com, volumeHandle: a, nodeStageSecretRef: {name: a, namespace: a}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
spec: {accessModes: [ReadWriteOnce], volumeName: a, volumeAttributesClassName: a, resources: {requests: {storage: 1Gi}}, dataSource: {kind: PersistentVolumeClaim, name: a}}
status: {phase: Bound, currentVolumeAttributesClassName: a, capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce]}
---
apiVersion: v1
kind: Service
spec: {type: ExternalName, externalName: a.example.com}
---
apiVersion: v1
kind: Service
spec: {clusterIP: None}
---
apiVersion: v1
kind: Service
spec: {type: LoadBalancer, externalTrafficPolicy: Local, loadBalancerClass: example.com/a, ports: [{port: 80}]}
status: {loadBalancer: {ingress: [{ip: 192.0.2.3, ports: [{port: 80, protocol: TCP}]}]}}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
immutable: true
data: {tls.crt: YQ==, tls.key: YQ==}
---
apiVersion: v1
kind: Pod
spec:
  nodeName: a
  hostNetwork: true
  activeDeadlineSeconds: 100
  restartPolicy: Never
  automountServiceAccountToken: false
  containers: [{name: a, image: a, ports: [{containerPort: 80}], resources: {limits: {cpu: "2", memory: 1Gi}, requests: {cpu: "1"}}}]
status:
  phase: Running
  podIP: 192.0.2.3
  conditions: [{type: Ready, status: "True"}]
  containerStatuses: [{name: a, image: a, imageID: a, ready: false, restartCount: 1, resources: {}, state: {terminated: {exitCode: 1}}}]
---
apiVersion: v1
kind: Pod
spec:
  os: {name: windows}
  schedulingGates: [{name: a}]
  nodeSelector: {a: a}
  automountServiceAccountToken: false
  securityContext: {windowsOptions: {}}
  affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}}}
  containers: [{name: a, image: a, securityContext: {windowsOptions: {}}}]
---
apiVersion: v1
kind: LimitRange
spec: {limits: [{type: Pod, min: {cpu: "1"}, max: {cpu: "2"}, maxLimitRequestRatio: {cpu: "2"}}]}
---
apiVersion: batch/v1
kind: Job
spec:
  completions: 3
  completionMode: Indexed
  successPolicy: {rules: [{succeededIndexes: 0-1, succeededCount: 1}]}
  podFailurePolicy: {rules: [{action: Ignore, onExitCodes: {operator: In, values: [1]}}, {action: Count, onPodConditions: [{type: a}]}]}
  template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}
status: {startTime: "2001-01-01T00:00:00Z", active: 1, succeeded: 1, completedIndexes: "0"}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: x}
  maxReplicas: 3
  metrics:
    - {type: Object, object: {describedObject: {kind: Service, name: a}, metric: {name: a}, target: {type: Value, value: "1"}}}
    - {type: External, external: {metric: {name: a}, target: {type: AverageValue, averageValue: "1"}}}
    - {type: ContainerResource, containerResource: {name: cpu, container: a, target: {type: Utilization, averageUtilization: 1}}}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
spec: {devices: {requests: [{name: a, exactly: {deviceClassName: x}}]}}
status:
  allocation: {devices: {results: [{request: a, driver: a, pool: a, device: a}]}}
  reservedFor: [{resource: pods, name: a, uid: a}]
  devices: [{driver: a, pool: a, device: a, networkData: {ips: [192.0.2.1/24]}}]
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
spec: {type: Limited, limited: {limitResponse: {type: Queue, queuing: {}}}}
