# Applied last. Each would refuse objects that already exist.
apiVersion: v1
kind: ResourceQuota
metadata: {name: full, namespace: shop}
spec: {hard: {services: '1', persistentvolumeclaims: '1', pods: '4'}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: closed}
webhooks:
  - name: closed.example.com
    # Its pod speaks no TLS, so every call fails.
    clientConfig: {service: {namespace: shop, name: web, port: 80}}
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: shop}}
    rules:
      - operations: [CREATE]
        apiGroups: ['*']
        apiVersions: ['*']
        resources: [widgets, services, deployments, jobs, persistentvolumeclaims, ingresses]
    failurePolicy: Fail
    admissionReviewVersions: [v1]
    sideEffects: None
