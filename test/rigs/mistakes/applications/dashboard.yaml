# A Deployment with an autoscaler, which reads the API through RBAC and scrapes a DaemonSet.
apiVersion: v1
kind: ServiceAccount
metadata: {name: dashboard-viewer}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: dashboard-read-pods}
rules: [{apiGroups: [""], resources: [pods], verbs: [list]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: dashboard-access}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: dashboard-read-pods}
subjects: [{kind: ServiceAccount, name: dashboard-viewer, namespace: $NAMESPACE}]
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: dashboard-quota}
spec:
  hard: {requests.memory: 512Mi, requests.cpu: 200m}
---
apiVersion: v1
kind: Service
metadata: {name: dashboard-exporter}
spec:
  selector: {app.kubernetes.io/name: exporter, app.kubernetes.io/instance: dashboard}
  ports: [{name: metrics, port: 9101, targetPort: metrics}]
---
apiVersion: v1
kind: Service
metadata: {name: dashboard-ui}
spec:
  selector: {app.kubernetes.io/name: ui, app.kubernetes.io/instance: dashboard}
  ports: [{name: web, port: 80, targetPort: 81}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: dashboard-exporter}
spec:
  selector:
    matchLabels: &labels {app.kubernetes.io/name: exporter, app.kubernetes.io/instance: dashboard}
  template:
    metadata: {labels: *labels}
    spec:
      nodeSelector: {kubernetes.io/os: linux}
      containers:
        - name: exporter
          image: balsa.local/exporter:1.8.2
          args: ["--web.listen-address=:9101", --path.procfs=/host/proc]
          ports: [{name: metrics, containerPort: 9101}]
          readinessProbe: {httpGet: {path: /healthz, port: metrics, scheme: HTTP}}
          resources: {requests: {cpu: 5m, memory: 30Mi}}
          volumeMounts: [{name: proc, mountPath: /host/proc, readOnly: true}]
      volumes: [{name: proc, hostPath: {path: /proc, type: Directory}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: dashboard-ui}
spec:
  selector:
    matchLabels: &labels {app.kubernetes.io/name: ui, app.kubernetes.io/instance: dashboard}
  template:
    metadata: {labels: *labels}
    spec:
      serviceAccountName: dashboard-viewer
      automountServiceAccountToken: true
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: In, values: [linux]}]}]
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        seccompProfile: {type: RuntimeDefault}
        sysctls: [{name: net.ipv4.ip_unprivileged_port_start, value: "80"}]
      containers:
        - name: dashboard
          image: balsa.local/dashboard:7.10.0
          args: [--port=81, --namespace=$(POD_NAMESPACE), "--exporter-url=http://dashboard-exporter:9101/"]
          env:
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports: [{name: web, containerPort: 81}]
          readinessProbe: {httpGet: {path: /ready/, port: web}, periodSeconds: 4, failureThreshold: 2}
          resources: {requests: {cpu: 10m, memory: 48Mi}, limits: {memory: 96Mi}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: dashboard-autoscaler}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: dashboard-ui}
  minReplicas: 1
  maxReplicas: 2
  metrics: [{type: Resource, resource: {name: memory, target: {type: Utilization, averageUtilization: 90}}}]
