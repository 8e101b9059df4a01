# What Kubernetes' own controllers and scheduler are given to do in control-plane.ts.
apiVersion: v1
kind: List
items:
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      replicas: 3
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec: {hostNetwork: false, containers: [{name: web, image: "nginx:1", env: [{name: A, value: ""}]}]}
  - {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
  - {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web}, spec: {minAvailable: 2, selector: {matchLabels: {app: web}}}}
  - apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: agent}
    spec:
      selector: {matchLabels: {app: agent}}
      template: {metadata: {labels: {app: agent}}, spec: {containers: &containers [{name: a, image: "nginx:1"}]}}
  - apiVersion: v1
    kind: PersistentVolume
    metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /tmp}}
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: data}
    spec:
      selector: {matchLabels: {app: data}}
      template: {metadata: {labels: {app: data}}, spec: {containers: *containers}}
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
  - apiVersion: batch/v1
    kind: Job
    metadata: {name: late}
    spec: {activeDeadlineSeconds: 3, template: {spec: {restartPolicy: Never, containers: *containers}}}
  - {apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: {name: any}, spec: {}}
  - apiVersion: resource.k8s.io/v1
    kind: ResourceSlice
    metadata: {name: n2}
    spec: {driver: a.example.com, nodeName: n2, pool: {name: n2, generation: 1, resourceSliceCount: 1}, devices: [{name: one}]}
  - apiVersion: resource.k8s.io/v1
    kind: ResourceClaimTemplate
    metadata: {name: device}
    spec: {spec: {devices: {requests: [{name: a, exactly: {deviceClassName: any}}]}}}
  - {apiVersion: v1, kind: Pod, metadata: {name: device}, spec: {resourceClaims: [{name: a, resourceClaimTemplateName: device}], containers: *containers}}
  - {apiVersion: v1, kind: ResourceQuota, metadata: {name: all}, spec: {hard: {services: 9}}}
