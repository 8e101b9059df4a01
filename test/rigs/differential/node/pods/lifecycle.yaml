# 10.77.0.200 is the test's server. It answers with the status that a path ends in.
apiVersion: v1
kind: Pod
metadata: {name: probes}
test:
  until: [ContainersReady, dies-once#1, Unhealthy]
  change:
    patches: [{subresource: status, status: {conditions: [{type: example.com/gate, status: "True"}]}}]
    until: [Ready]
spec:
  readinessGates: [{conditionType: example.com/gate}]
  volumes: [{name: state, emptyDir: {}}]
  containers:
    - name: http
      command: [idle]
      ports: [{name: web, containerPort: 8080}]
      startupProbe:
        httpGet: {host: 10.77.0.200, port: 8443, scheme: HTTPS, path: "/probes/redirect/302?to=/probes/followed/200"}
        periodSeconds: 1
        timeoutSeconds: 60
      readinessProbe:
        httpGet:
          host: 10.77.0.200
          port: web
          path: probes/headers/204?a=b
          httpHeaders:
            - {name: Host, value: virtual.example}
            - {name: X-Twice, value: one}
            - {name: X-Twice, value: two}
            - {name: X-Empty, value: ""}
            - {name: Accept, value: ""}
        initialDelaySeconds: 1
        periodSeconds: 1
        timeoutSeconds: 60
        successThreshold: 2
    - name: dies-once
      command: [idle]
      env: [{name: MARK, value: /state/failed}]
      volumeMounts: [{name: state, mountPath: /state}]
      livenessProbe:
        exec: {command: [sh, -c, 'test ! -e /tmp/waiting || test -e $0 || ! touch $0', $(MARK)]}
        periodSeconds: 1
        timeoutSeconds: 60
        failureThreshold: 1
        terminationGracePeriodSeconds: 100
---
apiVersion: v1
kind: Pod
metadata: {name: hooks}
spec:
  os: {name: linux}
  terminationGracePeriodSeconds: 300
  containers:
    - name: exec
      command: [idle]
      lifecycle:
        postStart: {exec: {command: [sh, -c, echo postStart >> /dev/termination-log]}}
        preStop: {exec: {command: [sh, -c, echo preStop >> /dev/termination-log; exit 1]}}
    - name: http
      command: [idle]
      lifecycle:
        postStart: {httpGet: {host: 10.77.0.200, port: 8080, path: /hooks/post-start/404}}
        preStop: {httpGet: {host: 10.77.0.200, port: 8080, scheme: HTTPS, path: /hooks/pre-stop/200}}
    - name: signal
      command: [idle]
      lifecycle: {stopSignal: SIGUSR1, preStop: {sleep: {seconds: 1}}}
---
apiVersion: v1
kind: Pod
metadata: {name: updated}
test:
  change:
    patches:
      - spec: {containers: [{name: replaced, image: "balsa.local/inspect:other"}]}
      - subresource: ephemeralcontainers
        spec:
          ephemeralContainers:
            - name: debugger
              image: balsa.local/inspect:root
              targetContainerName: app
              env: [{name: INSPECT_EXIT, value: "0"}, {name: NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
              volumeMounts: [{name: scratch, mountPath: /v/scratch}]
              securityContext: {capabilities: {add: [SYS_PTRACE]}}
    until: [Ready, replaced#1, debugger=Completed]
spec:
  volumes: [{name: scratch, emptyDir: {}}]
  containers: [{name: replaced, command: [idle]}, {name: app}]
---
apiVersion: v1
kind: Pod
metadata: {name: deadline}
test:
  change:
    patches: [{spec: {activeDeadlineSeconds: 1}}]
    until: [phase=Failed, app=Error]
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: app, command: [sh, -c, echo waiting; exec sleep 86400]}]
---
apiVersion: v1
kind: Pod
metadata: {name: exits}
test: {until: [phase=Failed]}
spec:
  restartPolicy: Never
  containers:
    - {name: message, command: [sh, -c, seq 2000 > /tmp/message], terminationMessagePath: /tmp/message}
    - {name: logs, command: [sh, -c, seq 200; exit 3], terminationMessagePolicy: FallbackToLogsOnError}
    - {name: no-command, command: [/absent]}
    - {name: long-message, command: [sh, -c, seq 900 > /dev/termination-log]}
---
apiVersion: v1
kind: Pod
metadata: {name: job}
test: {until: [phase=Succeeded, sidecar=Completed]}
spec:
  restartPolicy: OnFailure
  volumes: [{name: state, emptyDir: {}}]
  initContainers:
    - name: sidecar
      restartPolicy: Always
      command: [idle]
      startupProbe: {exec: {command: [test, -e, /tmp/waiting]}, periodSeconds: 1, timeoutSeconds: 60, failureThreshold: 600}
  containers:
    - name: fails-once
      command: [sh, -c, test -e /state/failed || ! touch /state/failed]
      volumeMounts: [{name: state, mountPath: /state}]
---
apiVersion: v1
kind: Pod
metadata: {name: restart-rules}
test: {until: [phase=Failed]}
spec:
  restartPolicy: Never
  volumes: [{name: state, emptyDir: {}}]
  containers:
    - name: app
      command: [sh, -c, test -e /state/failed && exit 1; touch /state/failed; exit 42]
      volumeMounts: [{name: state, mountPath: /state}]
      restartPolicy: Never
      restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [42]}}]
