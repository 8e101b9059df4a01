apiVersion: v1
kind: Pod
metadata: {name: resources-burstable}
spec:
  runtimeClassName: heavy
  overhead: {cpu: 50m, memory: 16Mi}
  priorityClassName: system-cluster-critical
  initContainers:
    - name: sidecar
      restartPolicy: Always
      command: [idle]
      resources: {requests: {cpu: 10m, memory: 1Mi}, limits: {cpu: 300m, memory: 64Mi}}
    - name: init
      command: [sh, -c, ":"]
      resources: {requests: {cpu: 200m, memory: 1Mi}, limits: {cpu: "1", memory: 900Mi}}
  containers:
    - name: app
      resources:
        requests: {cpu: 100m, memory: 512Mi, ephemeral-storage: 1Mi}
        limits: {cpu: 505m, memory: 600M, ephemeral-storage: 1Gi}
      env:
        - {name: CPUS, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}
        - {name: MEBIBYTES, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1Mi}}}
        - {name: DISK, valueFrom: {resourceFieldRef: {resource: limits.ephemeral-storage}}}
        - {name: SIDECAR, valueFrom: {resourceFieldRef: {containerName: sidecar, resource: requests.cpu, divisor: 1m}}}
---
apiVersion: v1
kind: Pod
metadata: {name: resources-resized}
test:
  change:
    patches:
      - subresource: resize
        spec:
          containers:
            - {name: in-place, resources: {requests: {cpu: 200m, memory: 96Mi}, limits: {cpu: 200m, memory: 96Mi}}}
            - {name: restarted, resources: {requests: {memory: 128Mi}, limits: {memory: 128Mi}}}
    until: [Ready, restarted#1, ResizeCompleted]
spec:
  containers:
    - name: in-place
      command: [idle]
      resources: {limits: {cpu: 100m, memory: 64Mi}}
    - name: restarted
      command: [idle]
      resizePolicy: [{resourceName: memory, restartPolicy: RestartContainer}]
      resources: {limits: {cpu: 100m, memory: 64Mi}}
---
apiVersion: v1
kind: Pod
metadata: {name: resources-of-pod}
spec:
  priorityClassName: system-node-critical
  resources: {requests: {cpu: 150m, memory: 32Mi}, limits: {cpu: 700m, memory: 96Mi}}
  containers:
    - name: unlimited
      env: [{name: MEMORY, valueFrom: {resourceFieldRef: {resource: limits.memory}}}]
    - name: limited
      command: [idle]
      resources: {requests: {cpu: 1m}, limits: {cpu: 400m}}
---
apiVersion: v1
kind: Pod
metadata: {name: resources-infeasible}
test:
  change:
    patches: [{subresource: resize, spec: {containers: [{name: app, resources: {requests: {cpu: "4000"}}}]}}]
    until: [PodResizePending]
spec:
  containers: [{name: app, command: [idle], resources: {requests: {cpu: 10m}}}]
