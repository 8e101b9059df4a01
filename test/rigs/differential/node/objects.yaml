apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {plain: text, dotted.key: "two\nlines\n", 1st: digit, OVERRIDDEN: configmap, unexpanded: $(plain)}
binaryData: {binary: AAEC}
---
apiVersion: v1
kind: Secret
metadata: {name: credentials}
stringData: {user: admin, password: pässword}
---
apiVersion: v1
kind: Secret
metadata: {name: registry}
type: kubernetes.io/dockerconfigjson
stringData:
  .dockerconfigjson: '{"auths":{"127.0.0.1:1/private":{"auth":"dXNlcjpwYXNz"}}}'
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: robot}
---
apiVersion: v1
kind: Service
metadata: {name: my-db}
spec:
  clusterIP: 10.96.0.50
  ports: [{name: sql-port, port: 5432}, {name: stats, port: 8125, protocol: UDP}]
---
apiVersion: v1
kind: Service
metadata: {name: headless}
spec: {clusterIP: None, ports: [{port: 80}]}
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: {name: heavy}
handler: runc
overhead: {podFixed: {cpu: 50m, memory: 16Mi}}
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: {name: absent}
handler: absent
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: local}
spec:
  storageClassName: local
  capacity: {storage: 1Mi}
  accessModes: [ReadWriteOnce]
  local: {path: /var/lib/oracle/local}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: shared, annotations: {pv.beta.kubernetes.io/gid: "7000"}}
spec:
  storageClassName: shared
  capacity: {storage: 1Mi}
  accessModes: [ReadWriteOnce]
  hostPath: {path: /var/lib/oracle/shared}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: root-matches}
spec:
  storageClassName: root-matches
  capacity: {storage: 1Mi}
  accessModes: [ReadWriteOnce]
  local: {path: /var/lib/oracle/root-matches}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: ephemeral}
spec:
  storageClassName: ephemeral
  capacity: {storage: 1Mi}
  accessModes: [ReadWriteOnce]
  local: {path: /var/lib/oracle/ephemeral}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: local}
spec: {storageClassName: local, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: shared}
spec: {storageClassName: shared, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: root-matches}
spec: {storageClassName: root-matches, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
