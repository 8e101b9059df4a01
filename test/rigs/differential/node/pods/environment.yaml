apiVersion: v1
kind: Pod
metadata: {name: environment, labels: {app: demo}, annotations: {note: 'a "quoted" note'}}
spec:
  serviceAccountName: robot
  automountServiceAccountToken: true
  enableServiceLinks: true
  hostname: short
  subdomain: headless
  hostAliases: [{ip: 192.0.2.7, hostnames: [one.example, two.example]}]
  dnsConfig:
    nameservers: [10.77.0.1]
    searches: [extra.example]
    options: [{name: ndots, value: "2"}]
  nodeSelector: {kubernetes.io/os: linux}
  os: {name: linux}
  containers:
    - name: variables
      command: [inspect, $(FIRST)]
      args: [$$(FIRST), $(MISSING), $(MY_DB_SERVICE_HOST), "$(", $$$(FIRST), ""]
      workingDir: /made/up
      ports:
        - {name: web, containerPort: 80, hostPort: 8001, hostIP: 127.0.0.1}
        - {containerPort: 53, hostPort: 8053, protocol: UDP}
        - {containerPort: 81}
      envFrom:
        - configMapRef: {name: settings}
        - {prefix: SECRET_, secretRef: {name: credentials}}
        - configMapRef: {name: absent, optional: true}
        - secretRef: {name: absent, optional: true}
      env:
        - {name: FIRST, value: one}
        - {name: EXPANDED, value: $(FIRST) $(LATER) $(plain) $(unexpanded) $(FROM_IMAGE) $(MY_DB_SERVICE_PORT)}
        - {name: LATER, value: later}
        - {name: EMPTY}
        - {name: MY_DB_PORT, value: own}
        - {name: NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
        - {name: UID, valueFrom: {fieldRef: {fieldPath: metadata.uid}}}
        - {name: LABEL, valueFrom: {fieldRef: {fieldPath: "metadata.labels['app']"}}}
        - {name: NO_LABEL, valueFrom: {fieldRef: {fieldPath: "metadata.labels['constructor']"}}}
        - {name: NOTE, valueFrom: {fieldRef: {fieldPath: "metadata.annotations['note']"}}}
        - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: ACCOUNT, valueFrom: {fieldRef: {fieldPath: spec.serviceAccountName}}}
        - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
        - {name: HOST_IPS, valueFrom: {fieldRef: {fieldPath: status.hostIPs}}}
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: POD_IPS, valueFrom: {fieldRef: {fieldPath: status.podIPs}}}
        - {name: NODE_cpu, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}
        - {name: NODE_memory, valueFrom: {resourceFieldRef: {resource: limits.memory}}}
        - {name: NO_REQUEST, valueFrom: {resourceFieldRef: {resource: requests.memory}}}
        - {name: KEY, valueFrom: {configMapKeyRef: {name: settings, key: unexpanded}}}
        - {name: NO_KEY, valueFrom: {configMapKeyRef: {name: settings, key: absent, optional: true}}}
        - {name: PASSWORD, valueFrom: {secretKeyRef: {name: credentials, key: password}}}
        - {name: NO_SECRET, valueFrom: {secretKeyRef: {name: absent, key: absent, optional: true}}}
    - {name: terminal, image: "balsa.local/inspect:numeric", args: [own], stdin: true, stdinOnce: true, tty: true}
---
apiVersion: v1
kind: Pod
metadata: {name: host-namespaces}
spec:
  hostNetwork: true
  hostPID: true
  hostIPC: true
  dnsPolicy: ClusterFirstWithHostNet
  hostAliases: [{ip: 192.0.2.7, hostnames: [one.example]}]
  containers:
    - name: app
      # Passes the gRPC probe on to the test's server.
      command: [sh, -c, nc -ll -p 9090 -e nc 10.77.0.200 9090 & exec inspect]
      ports: [{containerPort: 9090}]
      env: [{name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]
      startupProbe: {tcpSocket: {port: 9090}, periodSeconds: 1, timeoutSeconds: 60, failureThreshold: 600}
      readinessProbe: {grpc: {port: 9090, service: /host-namespaces/grpc}, periodSeconds: 1, timeoutSeconds: 60}
