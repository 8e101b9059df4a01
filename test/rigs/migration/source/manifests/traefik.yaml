apiVersion: helm.cattle.io/v1
kind: HelmChart
metadata: {name: traefik-crd, namespace: kube-system}
spec: {chart: 'https://%{KUBERNETES_API}%/static/charts/traefik-crd-0.1.0.tgz'}
---
apiVersion: helm.cattle.io/v1
kind: HelmChart
metadata: {name: traefik, namespace: kube-system}
spec:
  chart: https://%{KUBERNETES_API}%/static/charts/traefik-0.1.0.tgz
  set: {global.systemDefaultRegistry: '%{SYSTEM_DEFAULT_REGISTRY_RAW}%'}
  valuesContent: |-
    providers: {kubernetesIngress: {publishedService: {enabled: true}}}
    priorityClassName: system-cluster-critical
