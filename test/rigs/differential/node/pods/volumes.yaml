apiVersion: v1
kind: Pod
metadata: {name: volumes, labels: {app: demo, tier: web}, annotations: {note: "two\nlines, ü and \a"}}
spec:
  securityContext: {runAsUser: 1000}
  volumes:
    - {name: scratch, emptyDir: {}}
    - {name: memory, emptyDir: {medium: Memory, sizeLimit: 4Mi}}
    - {name: config, configMap: {name: settings}}
    - name: items
      configMap:
        name: settings
        defaultMode: 0440
        optional: true
        items: [{key: plain, path: a/b/plain, mode: 0755}, {key: binary, path: binary}, {key: absent, path: absent}]
    - {name: secret, secret: {secretName: credentials, defaultMode: 0404, items: [{key: user, path: user, mode: 0444}]}}
    - {name: absent, secret: {secretName: absent, optional: true}}
    - name: downward
      downwardAPI:
        defaultMode: 0444
        items:
          - {path: labels, fieldRef: {fieldPath: metadata.labels}}
          - {path: annotations, mode: 0644, fieldRef: {fieldPath: metadata.annotations}}
          - {path: memory, resourceFieldRef: {containerName: files, resource: requests.memory, divisor: 1Ki}}
    - name: projected
      projected:
        defaultMode: 0444
        sources:
          - configMap: {name: settings, items: [{key: plain, path: plain, mode: 0644}]}
          - configMap: {name: absent, optional: true}
          - secret: {name: credentials, optional: false, items: [{key: user, path: user}]}
          - downwardAPI: {items: [{path: name, fieldRef: {fieldPath: metadata.name}}]}
          - serviceAccountToken: {path: token, audience: vault, expirationSeconds: 700}
  initContainers:
    - name: prepare
      command: [sh, -c, "echo \"FROM_FILE='in a file'\" > /scratch/env"]
      volumeMounts: [{name: scratch, mountPath: /scratch}]
  containers:
    - name: files
      resources: {requests: {memory: 8Mi}}
      env:
        - {name: PART, value: expanded}
        - {name: FROM_FILE, valueFrom: {fileKeyRef: {volumeName: scratch, path: env, key: FROM_FILE}}}
        - {name: NOT_IN_FILE, valueFrom: {fileKeyRef: {volumeName: scratch, path: env, key: ABSENT, optional: true}}}
      volumeMounts:
        - {name: scratch, mountPath: /v/scratch}
        - {name: scratch, mountPath: /v/sub-path, subPath: made/up}
        - {name: scratch, mountPath: /v/expression, subPathExpr: $(PART), readOnly: true}
        - {name: memory, mountPath: v/relative}
        - {name: config, mountPath: /v/config}
        - {name: config, mountPath: /v/one-key, subPath: plain}
        - {name: items, mountPath: /v/items}
        - {name: secret, mountPath: /v/secret, readOnly: true}
        - {name: absent, mountPath: /v/absent}
        - {name: downward, mountPath: /v/downward}
        - {name: projected, mountPath: /v/projected}
---
apiVersion: v1
kind: Pod
metadata: {name: fs-group}
spec:
  automountServiceAccountToken: true
  securityContext: {runAsUser: 1000, fsGroup: 2000, fsGroupChangePolicy: OnRootMismatch}
  volumes:
    - {name: scratch, emptyDir: {}}
    - {name: memory, emptyDir: {medium: Memory}}
    - {name: config, configMap: {name: settings, items: [{key: plain, path: a/plain, mode: 0400}]}}
    - {name: secret, secret: {secretName: credentials, defaultMode: 0400}}
    - {name: local, persistentVolumeClaim: {claimName: local}}
    - {name: root-matches, persistentVolumeClaim: {claimName: root-matches}}
    - {name: shared, persistentVolumeClaim: {claimName: shared, readOnly: true}}
    - name: ephemeral
      ephemeral:
        volumeClaimTemplate:
          spec: {storageClassName: ephemeral, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
  containers:
    - name: app
      resources: {limits: {memory: 64Mi}}
      volumeMounts:
        - {name: scratch, mountPath: /v/scratch}
        - {name: scratch, mountPath: /v/sub-path, subPath: made/up}
        - {name: memory, mountPath: /v/memory}
        - {name: config, mountPath: /v/config}
        - {name: secret, mountPath: /v/secret}
        - {name: local, mountPath: /v/local}
        - {name: root-matches, mountPath: /v/root-matches}
        - {name: shared, mountPath: /v/shared}
        - {name: ephemeral, mountPath: /v/ephemeral}
---
apiVersion: v1
kind: Pod
metadata: {name: host-paths}
spec:
  volumes:
    - {name: directory, hostPath: {path: /var/lib/oracle/directory, type: Directory}}
    - {name: file, hostPath: {path: /var/lib/oracle/directory/file, type: File}}
    - {name: new-directory, hostPath: {path: /var/lib/oracle/new/directory, type: DirectoryOrCreate}}
    - {name: new-file, hostPath: {path: /var/lib/oracle/new-file, type: FileOrCreate}}
    - {name: untyped, hostPath: {path: /var/lib/oracle/untyped}}
    - {name: device, hostPath: {path: /dev/null, type: CharDevice}}
    # No container mounts these, so they must not hold the pod up.
    - {name: unused-path, hostPath: {path: /var/lib/oracle/absent, type: Directory}}
    - {name: unused-secret, secret: {secretName: absent}}
  containers:
    - name: privileged
      securityContext: {privileged: true}
      volumeMounts:
        - {name: directory, mountPath: /v/private, mountPropagation: None}
        - {name: directory, mountPath: /v/from-host, mountPropagation: HostToContainer}
        - {name: directory, mountPath: /v/both-ways, mountPropagation: Bidirectional}
        - {name: file, mountPath: /etc/hosts, readOnly: true}
        - {name: new-directory, mountPath: /v/new-directory}
        - {name: new-file, mountPath: /v/new-file}
        - {name: untyped, mountPath: /v/untyped}
        - {name: device, mountPath: /device}
---
apiVersion: v1
kind: Pod
metadata: {name: image-volume}
test: {until: [Ready|app=CreateContainerError], dependsOnRuntime: true}
spec:
  volumes: [{name: data, image: {reference: "balsa.local/data:1", pullPolicy: IfNotPresent}}]
  containers: [{name: app, volumeMounts: [{name: data, mountPath: /v/data}]}]
---
apiVersion: v1
kind: Pod
metadata: {name: missing-volume}
test: {until: [FailedMount, app=ContainerCreating]}
spec:
  volumes: [{name: secret, secret: {secretName: absent}}]
  containers: [{name: app, volumeMounts: [{name: secret, mountPath: /v/secret}]}]
