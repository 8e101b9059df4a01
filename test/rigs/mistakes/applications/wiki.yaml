# A Service of a program with a claim and a file of settings. It waits for a StatefulSet behind a headless Service and a NetworkPolicy.
apiVersion: v1
kind: Secret
metadata: {name: wiki-redis-auth}
stringData: {password: amber-lantern-52}
---
apiVersion: v1
kind: Secret
metadata: {name: wiki-database}
stringData: {db-password: amber-lantern-52}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: wiki-settings}
data:
  wiki.ini: |
    http_port = 3080
    data_dir = /data/pages
    redis_host = wiki-redis-0.wiki-redis-headless
    redis_port = 6380
---
apiVersion: v1
kind: ConfigMap
metadata: {name: wiki-redis-configuration}
data:
  redis.conf: |
    port 6380
    dir /var/lib/redis
    appendonly yes
    maxmemory 32mb
    hz 1
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: wiki-pages}
spec:
  storageClassName: local-path
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 100Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: wiki-redis-headless}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: redis, app.kubernetes.io/instance: wiki}
  ports: [{name: tcp-redis, port: 6380, targetPort: redis}]
---
apiVersion: v1
kind: Service
metadata: {name: wiki-server}
spec:
  type: ClusterIP
  selector: {app.kubernetes.io/name: wiki, app.kubernetes.io/instance: wiki}
  ports: [{name: http, port: 8080, targetPort: 3080, protocol: TCP}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: wiki-redis-clients}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: redis}
  policyTypes: [Ingress]
  ingress:
    - from: [{podSelector: {matchLabels: {wiki-redis-client: "true"}}}]
      ports: [{port: 6380, protocol: TCP}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: wiki-redis}
spec:
  serviceName: wiki-redis-headless
  replicas: 1
  selector:
    matchLabels: &labels {app.kubernetes.io/name: redis, app.kubernetes.io/instance: wiki}
  template:
    metadata: {labels: *labels}
    spec:
      securityContext: {runAsUser: 999, fsGroup: 999}
      containers:
        - name: redis
          image: balsa.local/redis:8.0
          command: [redis-server, /etc/redis/redis.conf, --requirepass, $(REDISCLI_AUTH)]
          env:
            - name: REDISCLI_AUTH
              valueFrom: {secretKeyRef: {name: wiki-redis-auth, key: password}}
          ports: [{name: redis, containerPort: 6380}]
          startupProbe: {exec: {command: [redis-cli, -p, "6380", ping]}, failureThreshold: 10}
          livenessProbe: {tcpSocket: {port: redis}}
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 128Mi}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/redis}
            - {name: config, mountPath: /etc/redis}
      volumes:
        - {name: config, configMap: {name: wiki-redis-configuration}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 100Mi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: wiki-server}
spec:
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: wiki}
  template:
    metadata:
      labels: {app.kubernetes.io/name: wiki, app.kubernetes.io/instance: wiki, wiki-redis-client: "true"}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000}
      initContainers:
        - name: wait-for-redis
          image: balsa.local/demo:v1
          command: [sh, -c, "until nc -w 2 wiki-redis-0.wiki-redis-headless 6380 -e true; do echo waiting; sleep 2; done"]
      containers:
        - name: wiki
          image: balsa.local/wiki:5.2.0
          args: [--config, /etc/wiki/wiki.ini]
          env:
            - name: REDIS_PASSWORD
              valueFrom: {secretKeyRef: {name: wiki-database, key: db-password}}
          ports: [{name: http, containerPort: 3080}]
          readinessProbe: {httpGet: {path: /healthz, port: http}}
          startupProbe: {tcpSocket: {port: http}, failureThreshold: 15}
          livenessProbe: {httpGet: {path: /healthz, port: 3080}}
          securityContext: {readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {limits: {cpu: 500m, memory: 64Mi}, requests: {cpu: 5m}}
          volumeMounts:
            - {name: pages, mountPath: /data}
            - {name: settings, mountPath: /etc/wiki/wiki.ini, subPath: wiki.ini, readOnly: true}
            - {name: run, mountPath: /run/wiki}
      volumes:
        - {name: pages, persistentVolumeClaim: {claimName: wiki-pages}}
        - {name: settings, configMap: {name: wiki-settings}}
        - {name: run, emptyDir: {medium: Memory, sizeLimit: 8Mi}}
