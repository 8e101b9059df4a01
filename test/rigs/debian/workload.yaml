apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 2
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers:
        - name: web
          image: balsa.local/demo
          ports: [{ containerPort: 8080 }]
          # An emulated machine is many times slower than hardware. Hence the longer timeout.
          readinessProbe: { httpGet: { path: /, port: 8080 }, timeoutSeconds: 20 }
          resources:
            requests: { cpu: 100m, memory: 32Mi }
            limits: { cpu: 500m, memory: 64Mi }
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec:
  selector: { app: web }
  ports: [{ port: 80, targetPort: 8080 }]
---
# Asks others, and never ends by itself, not even when it is told to: what a shutdown must cope with.
apiVersion: v1
kind: Pod
metadata: { name: visitor }
spec:
  nodeSelector: { kubernetes.io/hostname: node-1 }
  terminationGracePeriodSeconds: 5
  volumes: [{ name: claim, persistentVolumeClaim: { claimName: visitor } }, { name: scratch, emptyDir: {} }]
  containers:
    - name: shell
      image: balsa.local/demo
      command: [sh, -c, "trap '' TERM; while :; do sleep 3600; done"]
      volumeMounts: [{ name: claim, mountPath: /claim }, { name: scratch, mountPath: /scratch }]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: visitor }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: greedy }
spec:
  restartPolicy: Never
  containers:
    - name: greedy
      image: balsa.local/demo
      command: [dd, if=/dev/zero, of=/dev/null, bs=100M, count=1]
      resources: { limits: { cpu: 200m, memory: 16Mi } }
