# A Helm release: an Ingress with two paths, a Job that migrates a StatefulSet, and NetworkPolicies that deny by default.
apiVersion: v1
kind: Secret
metadata: {name: registry-secrets}
stringData: {database-password: silver-thicket-63}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: registry-env}
data:
  DATABASE_URL: redis://registry-database:6379/0
  DATABASE_PASSWORD_FILE: /etc/core/secrets/database-password
  PORT: "5000"
---
apiVersion: v1
kind: ConfigMap
metadata: {name: registry-portal-config}
data:
  portal.conf: |
    upstream core {
      server registry-core:80;
    }
    server {
      listen 8080;
      location = /ping { return 200; }
      location / { proxy_pass http://core; }
    }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: registry-default-deny}
spec:
  podSelector: {}
  policyTypes: [Ingress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: registry-allow-http}
spec:
  podSelector:
    matchExpressions: [{key: component, operator: In, values: [portal, core]}]
  ingress: [{ports: [{port: http}]}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: registry-allow-database}
spec:
  podSelector:
    matchLabels: {component: database}
  ingress:
    - from: [{podSelector: {matchLabels: {tier: backend}}}]
      ports: [{port: 6379}]
---
apiVersion: v1
kind: Service
metadata: {name: registry-database}
spec:
  selector: {release: registry, component: database}
  ports: [{port: 6379}]
---
apiVersion: v1
kind: Service
metadata: {name: registry-core}
spec:
  selector: {release: registry, component: core}
  ports: [{name: http-web, port: 80, targetPort: 5000}]
---
apiVersion: v1
kind: Service
metadata: {name: registry-portal}
spec:
  selector: {release: registry, component: portal}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: registry-database}
spec:
  serviceName: registry-database
  selector:
    matchLabels: &labels {release: registry, component: database}
  template:
    metadata: {labels: *labels}
    spec:
      automountServiceAccountToken: false
      securityContext: {runAsUser: 999, fsGroup: 999}
      containers:
        - name: redis
          image: balsa.local/redis:8.0
          args: [--dir, /var/lib/redis, --appendonly, "yes", --hz, "1", --requirepass, $(PASSWORD)]
          env:
            - name: PASSWORD
              valueFrom: {secretKeyRef: {name: registry-secrets, key: database-password}}
          ports: [{containerPort: 6379}]
          readinessProbe: {tcpSocket: {port: 6379}}
          volumeMounts: [{name: data, mountPath: /var/lib/redis}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        storageClassName: local-path
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 100Mi}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: registry-migrate}
spec:
  backoffLimit: 1
  template:
    metadata:
      labels: {release: registry, component: migrator, tier: backend}
    spec:
      restartPolicy: Never
      containers:
        - name: migrate
          image: balsa.local/core:2.12.0
          args: [migrate]
          envFrom: [{configMapRef: {name: registry-env}}]
          volumeMounts: [{name: secrets, mountPath: /etc/core/secrets}]
      volumes: [{name: secrets, secret: {secretName: registry-secrets}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: registry-core}
spec:
  replicas: 1
  selector:
    matchLabels: {release: registry, component: core}
  template:
    metadata:
      labels: {release: registry, component: core, tier: backend}
    spec:
      securityContext: {runAsUser: 10000, fsGroup: 10000}
      containers:
        - name: core
          image: balsa.local/core:2.12.0
          args: [serve]
          envFrom: [{configMapRef: {name: registry-env}}]
          ports: [{name: http, containerPort: 5000}]
          readinessProbe: {httpGet: {path: /api/ping/, port: 5000, scheme: HTTP}, periodSeconds: 3}
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          volumeMounts: [{name: secrets, mountPath: /etc/core/secrets}]
      volumes:
        - name: secrets
          projected: {defaultMode: 0o440, sources: [{secret: {name: registry-secrets}}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: registry-portal}
spec:
  selector:
    matchLabels: &labels {release: registry, component: portal}
  template:
    metadata: {labels: *labels}
    spec:
      securityContext: {runAsUser: 10000}
      containers:
        - name: portal
          image: balsa.local/nginx:1.26
          command: [/usr/bin/nginx, -g, daemon off;]
          ports: [{name: http, containerPort: 8080}]
          startupProbe: {httpGet: {path: /ping, port: http}, failureThreshold: 15}
          livenessProbe: {httpGet: {path: /ping, port: 8080}}
          resources: {limits: {memory: 48Mi}}
          volumeMounts: [{name: config, mountPath: /etc/nginx/conf.d}]
      volumes: [{name: config, configMap: {name: registry-portal-config}}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: registry-ingress}
spec:
  rules:
    - host: registry-$NAMESPACE.example.test
      http:
        paths:
          - {path: /api/, pathType: Prefix, backend: {service: {name: registry-core, port: {number: 80}}}}
          - {path: /, pathType: Prefix, backend: {service: {name: registry-portal, port: {number: 80}}}}
