apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: 'system:k3s-controller'}
rules: [{apiGroups: [''], resources: [nodes], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: 'system:k3s-controller'}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: 'system:k3s-controller'}
subjects: [{kind: User, name: 'system:k3s-controller'}]
