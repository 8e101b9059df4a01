apiVersion: v1
kind: Pod
metadata: {name: refused-selector}
test: {until: [phase=Failed, NodeAffinity]}
spec:
  nodeSelector: {disk: ssd}
  containers: [{name: app}]
---
apiVersion: v1
kind: Pod
metadata: {name: refused-affinity}
test: {until: [phase=Failed, NodeAffinity]}
spec:
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: Exists}]}]
  containers: [{name: app}]
---
apiVersion: v1
kind: Pod
metadata: {name: refused-os}
test: {until: [phase=Failed, PodOSNotSupported]}
spec:
  os: {name: windows}
  containers: [{name: app}]
---
apiVersion: v1
kind: Pod
metadata: {name: refused-sysctl}
test: {until: [phase=Failed, SysctlForbidden]}
spec:
  securityContext: {sysctls: [{name: kernel.msgmax, value: "9000"}]}
  containers: [{name: app}]
---
apiVersion: v1
kind: Pod
metadata: {name: refused-apparmor}
test: {until: [phase=Failed, AppArmor], dependsOnRuntime: true}
spec:
  securityContext: {appArmorProfile: {type: Localhost, localhostProfile: absent}}
  containers: [{name: app}]
---
apiVersion: v1
kind: Pod
metadata: {name: refused-cpu}
test: {until: [phase=Failed, OutOfcpu]}
spec:
  containers: [{name: app, resources: {requests: {cpu: "4000"}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: refused-disk}
test: {until: [phase=Failed, OutOfephemeral-storage]}
spec:
  containers: [{name: app, resources: {requests: {ephemeral-storage: 1Ei}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: refused-huge-pages}
test: {until: [phase=Failed, OutOfhugepages-2Mi]}
spec:
  volumes: [{name: huge, emptyDir: {medium: HugePages}}]
  containers:
    - name: app
      resources: {limits: {memory: 16Mi, hugepages-2Mi: 1Ti}}
      volumeMounts: [{name: huge, mountPath: /v/huge}]
