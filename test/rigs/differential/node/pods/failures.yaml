apiVersion: v1
kind: Pod
metadata: {name: init-fails}
test: {until: [phase=Failed]}
spec:
  restartPolicy: Never
  initContainers: [{name: first, command: [sh, -c, exit 2]}, {name: second}]
  containers: [{name: app}]
---
apiVersion: v1
kind: Pod
metadata: {name: bad-configuration}
test:
  until:
    - no-key=CreateContainerConfigError
    - no-map=CreateContainerConfigError
    - root=CreateContainerConfigError
    - named=CreateContainerConfigError
    - empty-sub-path=CreateContainerConfigError
spec:
  volumes: [{name: scratch, emptyDir: {}}]
  containers:
    - {name: no-key, env: [{name: KEY, valueFrom: {secretKeyRef: {name: credentials, key: absent}}}]}
    - {name: no-map, envFrom: [{configMapRef: {name: absent}}]}
    - {name: root, securityContext: {runAsNonRoot: true}}
    - {name: named, image: "balsa.local/inspect:named", securityContext: {runAsNonRoot: true}}
    - name: empty-sub-path
      env: [{name: EMPTY}]
      volumeMounts: [{name: scratch, mountPath: /v/scratch, subPathExpr: $(EMPTY)}]
---
apiVersion: v1
kind: Pod
metadata: {name: bad-images}
test: {until: [never=ErrImageNeverPull, invalid=InvalidImageName]}
spec:
  containers:
    - {name: never, image: "balsa.local/absent:1", imagePullPolicy: Never}
    - {name: invalid, image: "UPPER/Case::1"}
---
# Nothing listens on the node's port 1.
apiVersion: v1
kind: Pod
metadata: {name: failed-pull}
test: {until: [app=ImagePullBackOff, BackOff], unsteady: true}
spec:
  imagePullSecrets: [{name: registry}, {name: absent}]
  containers: [{name: app, image: "127.0.0.1:1/private/app", imagePullPolicy: Always}]
---
apiVersion: v1
kind: Pod
metadata: {name: no-handler}
test: {until: [FailedCreatePodSandBox, app=ContainerCreating]}
spec: {runtimeClassName: absent, containers: [{name: app}]}
---
apiVersion: v1
kind: Pod
metadata: {name: long-fqdn}
test: {until: [FailedCreatePodSandBox, app=ContainerCreating]}
spec:
  hostname: a-name-that-with-its-domain-is-too-long
  subdomain: headless
  setHostnameAsFQDN: true
  containers: [{name: app}]
---
apiVersion: v1
kind: Pod
metadata: {name: deleted-in-init}
test: {until: [first=running]}
spec:
  initContainers: [{name: first, command: [idle]}, {name: second}]
  containers: [{name: app}]
---
apiVersion: v1
kind: Pod
metadata: {name: crash-loop}
test: {until: [app=CrashLoopBackOff, BackOff], unsteady: true}
spec:
  containers: [{name: app, command: [sh, -c, exit 1]}]
---
apiVersion: v1
kind: Pod
metadata: {name: missing-claim}
test: {until: [FailedPrepareDynamicResources, app=ContainerCreating]}
spec:
  resourceClaims: [{name: gpu, resourceClaimName: absent}]
  containers: [{name: app, resources: {claims: [{name: gpu}]}}]
