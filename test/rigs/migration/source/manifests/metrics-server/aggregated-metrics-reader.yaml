apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: 'system:aggregated-metrics-reader', labels: {rbac.authorization.k8s.io/aggregate-to-view: 'true'}}
rules: [{apiGroups: [metrics.k8s.io], resources: [pods, nodes], verbs: [get, list, watch]}]
