apiVersion: v1
kind: Pod
metadata: {name: security}
spec:
  dnsPolicy: Default
  dnsConfig: {nameservers: [10.77.0.201, 10.77.0.202, 10.77.0.203]}
  hostname: short
  subdomain: headless
  setHostnameAsFQDN: true
  securityContext:
    runAsUser: 1000
    runAsGroup: 3000
    runAsNonRoot: true
    supplementalGroups: [4000]
    seccompProfile: {type: RuntimeDefault}
    appArmorProfile: {type: Unconfined}
    seLinuxOptions: {level: "s0:c1,c2"}
    seLinuxChangePolicy: Recursive
    sysctls:
      - {name: kernel.shm_rmid_forced, value: "1"}
      - {name: net/ipv4/tcp_keepalive_time, value: "100"}
      - {name: net.ipv4.ip_local_port_range, value: 20000 30000}
      - {name: net.core.somaxconn, value: "999"}
  containers:
    - name: restricted
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL], add: [NET_BIND_SERVICE]}
    - name: root
      securityContext:
        runAsUser: 0
        runAsGroup: 0
        runAsNonRoot: false
        procMount: Default
        capabilities: {add: [NET_ADMIN], drop: [CHOWN]}
        seccompProfile: {type: Localhost, localhostProfile: allow.json}
        appArmorProfile: {type: Unconfined}
        seLinuxOptions: {user: system_u, role: system_r, type: spc_t, level: s0}
    - name: privileged
      securityContext: {privileged: true, runAsUser: 0, runAsNonRoot: false}
---
apiVersion: v1
kind: Pod
metadata: {name: image-users}
spec:
  shareProcessNamespace: true
  hostnameOverride: overridden.example
  dnsPolicy: None
  dnsConfig: {nameservers: [10.77.0.1], options: [{name: edns0}]}
  containers:
    - {name: named, image: "balsa.local/inspect:named", securityContext: {runAsGroup: 3000}}
    - {name: group-only, securityContext: {runAsGroup: 3000}}
    - {name: numeric, image: "balsa.local/inspect:numeric", securityContext: {runAsNonRoot: true}}
---
apiVersion: v1
kind: Pod
metadata: {name: strict-groups}
test: {until: [Ready|phase=Failed], dependsOnRuntime: true}
spec:
  securityContext: {runAsUser: 1000, supplementalGroups: [4000], supplementalGroupsPolicy: Strict}
  containers: [{name: app}]
---
apiVersion: v1
kind: Pod
metadata: {name: user-namespace}
test: {until: [Ready|FailedCreatePodSandBox], dependsOnRuntime: true}
spec:
  hostUsers: false
  volumes: [{name: scratch, emptyDir: {}}, {name: secret, secret: {secretName: credentials}}]
  containers:
    - name: app
      securityContext: {procMount: Unmasked}
      volumeMounts: [{name: scratch, mountPath: /v/scratch}, {name: secret, mountPath: /v/secret}]
---
apiVersion: v1
kind: Pod
metadata: {name: recursive-read-only}
test: {until: [possible=running, "required=(running|CreateContainerConfigError)"], dependsOnRuntime: true}
spec:
  volumes: [{name: nested, hostPath: {path: /var/lib/oracle/nested}}]
  containers:
    - name: possible
      volumeMounts:
        - {name: nested, mountPath: /v/possible, readOnly: true, recursiveReadOnly: IfPossible}
        - {name: nested, mountPath: /v/disabled, readOnly: true, recursiveReadOnly: Disabled}
    - name: required
      volumeMounts: [{name: nested, mountPath: /v/enabled, readOnly: true, recursiveReadOnly: Enabled}]
