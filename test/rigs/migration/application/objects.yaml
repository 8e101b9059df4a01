apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: runs, namespace: shop}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: schema, namespace: shop}
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: schema
          image: balsa.local/demo:v1
          command: [sh, -c, 'echo ran >>/runs/log']
          volumeMounts: [{name: runs, mountPath: /runs}]
      volumes: [{name: runs, persistentVolumeClaim: {claimName: runs}}]
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: report, namespace: shop}
spec:
  schedule: 0 0 29 2 *
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        spec:
          restartPolicy: Never
          containers: [{name: report, image: 'balsa.local/demo:v1', command: ['false']}]
---
apiVersion: helm.cattle.io/v1
kind: HelmChart
metadata: {name: blog, namespace: kube-system}
spec:
  chart: https://%{KUBERNETES_API}%/static/charts/web-1.0.0.tgz
  targetNamespace: shop
