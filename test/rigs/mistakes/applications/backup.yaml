# A CronJob whose script comes from a ConfigMap, and copies Redis to a claim.
apiVersion: v1
kind: ServiceAccount
metadata: {name: backup-runner}
---
apiVersion: v1
kind: Secret
metadata: {name: sessions-auth}
stringData: {REDIS_PASSWORD: copper-meadow-18}
---
apiVersion: v1
kind: Secret
metadata: {name: backup-credentials}
stringData: {redis-password: copper-meadow-18}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: backup-scripts}
data:
  backup.sh: |
    #!/bin/sh
    set -eu
    REDISCLI_AUTH=$(cat /credentials/password)
    export REDISCLI_AUTH
    redis-cli -e -t 4 -h "$SOURCE_HOST" -p "$SOURCE_PORT" info keyspace >"$TARGET_DIR/keyspace"
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: backup-archive}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 200Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: sessions}
spec:
  selector: {app: sessions, role: master}
  ports: [{port: 6379, targetPort: 7000}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: sessions}
spec:
  selector:
    matchLabels: {app: sessions}
  template:
    metadata:
      labels: {app: sessions, role: master}
    spec:
      containers:
        - name: redis
          image: balsa.local/redis:8.0
          imagePullPolicy: IfNotPresent
          workingDir: /tmp
          command: [/bin/sh, -c, 'exec redis-server --port 7000 --hz 1 --requirepass "$REDIS_PASSWORD"']
          envFrom: [{secretRef: {name: sessions-auth}}]
          ports: [{containerPort: 7000}]
          readinessProbe: {tcpSocket: {port: 7000}}
          resources: {requests: {cpu: 5m, memory: 32Mi}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: backup}
spec:
  schedule: 17 3 1 1 *
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 1
      template:
        metadata:
          labels: {app: backup}
        spec:
          restartPolicy: Never
          serviceAccountName: backup-runner
          securityContext: {runAsUser: 1001, runAsGroup: 1001, fsGroup: 1001}
          containers:
            - name: backup
              image: balsa.local/redis:8.0
              command: [/scripts/backup.sh]
              env:
                - {name: SOURCE_HOST, value: sessions.$NAMESPACE.svc.cluster.local}
                - {name: SOURCE_PORT, value: "6379"}
                - {name: TARGET_DIR, value: /archive}
              resources: {limits: {memory: 64Mi, ephemeral-storage: 50Mi}}
              volumeMounts:
                - {name: scripts, mountPath: /scripts}
                - {name: credentials, mountPath: /credentials, readOnly: true}
                - {name: archive, mountPath: /archive}
          volumes:
            - {name: scripts, configMap: {name: backup-scripts, defaultMode: 0o555}}
            - name: credentials
              secret: {secretName: backup-credentials, defaultMode: 0o440, items: [{key: redis-password, path: password}]}
            - {name: archive, persistentVolumeClaim: {claimName: backup-archive}}
