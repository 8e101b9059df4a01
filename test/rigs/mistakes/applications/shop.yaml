# An Ingress with TLS and two hosts: nginx in front of an API that uses Redis, and a back office.
apiVersion: v1
kind: Secret
metadata: {name: shop-tls}
type: kubernetes.io/tls
stringData: {tls.crt: $CERTIFICATE, tls.key: $KEY}
---
apiVersion: v1
kind: Secret
metadata: {name: shop-credentials}
stringData: {redis-password: plum-orchard-41, admin-password: velvet-harbour-77}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: shop-env}
data: {REDIS_HOST: shop-redis, REDIS_PORT: "6379", HTTP_PORT: "8000"}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: shop-nginx}
data:
  default.conf: |
    server {
      listen 8080;
      location = /healthz { return 200; }
      location / {
        proxy_pass http://shop-api:8000;
      }
    }
---
apiVersion: v1
kind: Service
metadata: {name: shop-redis}
spec:
  selector: {app.kubernetes.io/name: shop, app.kubernetes.io/component: redis}
  ports: [{name: tcp-redis, port: 6379, targetPort: redis}]
---
apiVersion: v1
kind: Service
metadata: {name: shop-api}
spec:
  selector: {app.kubernetes.io/name: shop, app.kubernetes.io/component: api}
  ports: [{name: http, port: 8000, targetPort: http}]
---
apiVersion: v1
kind: Service
metadata: {name: shop-web}
spec:
  selector: {app.kubernetes.io/name: shop, app.kubernetes.io/component: web}
  ports: [{name: http, port: 80, targetPort: 8080, protocol: TCP}]
---
apiVersion: v1
kind: Service
metadata: {name: shop-admin}
spec:
  selector: {app.kubernetes.io/name: shop, app.kubernetes.io/component: admin}
  ports: [{name: http, port: 80, targetPort: 8761}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop-redis}
spec:
  selector:
    matchLabels: &labels {app.kubernetes.io/name: shop, app.kubernetes.io/component: redis}
  template:
    metadata: {labels: *labels}
    spec:
      containers:
        - name: redis
          image: balsa.local/redis:8.0
          args: [--requirepass, $(REDIS_PASSWORD), --hz, "1"]
          env:
            - name: REDIS_PASSWORD
              valueFrom: {secretKeyRef: {name: shop-credentials, key: redis-password}}
          ports: [{name: redis, containerPort: 6379}]
          readinessProbe: {tcpSocket: {port: redis}}
          resources: {requests: {cpu: 5m}, limits: {memory: 96Mi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop-api}
spec:
  selector:
    matchLabels: &labels {app.kubernetes.io/name: shop, app.kubernetes.io/component: api}
  template:
    metadata: {labels: *labels}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 1001}
      containers:
        - name: api
          image: balsa.local/api:2.4.1
          envFrom: [{configMapRef: {name: shop-env}}]
          env:
            - name: REDIS_PASSWORD
              valueFrom: {secretKeyRef: {name: shop-credentials, key: redis-password}}
          ports: [{name: http, containerPort: 8000}]
          readinessProbe: {httpGet: {path: /healthz, port: http}}
          resources: {requests: {cpu: 5m, memory: 32Mi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop-web}
spec:
  replicas: 1
  selector:
    matchLabels: &labels {app.kubernetes.io/name: shop, app.kubernetes.io/component: web}
  template:
    metadata: {labels: *labels}
    spec:
      containers:
        - name: nginx
          image: balsa.local/nginx:1.26
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {httpGet: {path: /healthz, port: 8080}}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false}
          resources: {limits: {memory: 64Mi}}
          volumeMounts:
            - {name: config, mountPath: /etc/nginx/conf.d/default.conf, subPath: default.conf}
            - {name: scratch, mountPath: /tmp}
      volumes:
        - {name: config, configMap: {name: shop-nginx}}
        - {name: scratch, emptyDir: {}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop-admin}
spec:
  selector:
    matchLabels: &labels {app.kubernetes.io/name: shop, app.kubernetes.io/component: admin}
  template:
    metadata: {labels: *labels}
    spec:
      containers:
        - name: admin
          image: balsa.local/admin:1.9.0
          args: [--listen, "8761"]
          env:
            - name: ADMIN_PASSWORD
              valueFrom: {secretKeyRef: {name: shop-credentials, key: admin-password}}
          ports: [{containerPort: 8761}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop}
spec:
  ingressClassName: balsa
  tls: [{secretName: shop-tls, hosts: [shop-$NAMESPACE.example.test, admin-$NAMESPACE.example.test]}]
  rules:
    - host: shop-$NAMESPACE.example.test
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: shop-web, port: {name: http}}}}]
    - host: admin-$NAMESPACE.example.test
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: shop-admin, port: {number: 80}}}}]
