import { pod } from '../../daemon/apimachinery/testing/objects.ts';
/** Short ways to write the objects of a set-up. They get their namespace when they are applied. */
export const image = 'balsa.local/demo:v1';

export const object = (apiVersion, kind, name, rest = {}, metadata = {}) => ({
  apiVersion,
  kind,
  metadata: { name, ...metadata },
  ...rest,
});

/** `container`, `simulate` and `annotated` go where they belong; the rest is the pod's spec. */
export function template(
  app,
  { container = {}, simulate = undefined, labels = { app }, annotated = undefined, ...spec } = {},
) {
  const annotations = simulate ? { ...annotated, 'balsa.io/simulate': JSON.stringify(simulate) } : annotated;
  return {
    metadata: { labels, annotations },
    spec: { terminationGracePeriodSeconds: 1, containers: [{ name: 'main', image, ...container }], ...spec },
  };
}

export function demoPod(name, options = {}, metadata = {}) {
  const { spec, metadata: own } = template(name, options);
  return pod(name, spec, { namespace: undefined, ...own, ...metadata });
}

const workload =
  (kind) =>
  (name, options = {}, spec = {}) =>
    object('apps/v1', kind, name, {
      spec: { selector: { matchLabels: { app: name } }, template: template(name, options), ...spec },
    });
export const deployment = workload('Deployment');
export const replicaSet = workload('ReplicaSet');
export const statefulSet = workload('StatefulSet');
export const daemonSet = workload('DaemonSet');

const jobSpec = (name, options, spec) => ({
  template: template(name, { restartPolicy: 'Never', ...options }),
  ...spec,
});
export const job = (name, options = {}, spec = {}) =>
  object('batch/v1', 'Job', name, { spec: jobSpec(name, options, spec) });
export const cronJob = (name, spec = {}) =>
  object('batch/v1', 'CronJob', name, {
    spec: { schedule: '0 0 29 2 *', jobTemplate: { spec: jobSpec(name, {}, {}) }, ...spec },
  });

export const service = (name, spec = {}) =>
  object('v1', 'Service', name, {
    spec: { selector: { app: name }, ports: [{ port: 80, targetPort: 8080 }], ...spec },
  });

/** Names below .localhost resolve without a name server. */
let hosts = 0;

export function ingress(name, backend, spec = {}) {
  const { name: serviceName = 'web', port = 80, host = `host-${hosts++}.localhost`, prefix = '/' } = backend;
  const path = {
    path: prefix,
    pathType: 'Prefix',
    backend: { service: { name: serviceName, port: { number: port } } },
  };
  return object('networking.k8s.io/v1', 'Ingress', name, {
    spec: { ingressClassName: 'balsa', rules: [{ host, http: { paths: [path] } }], ...spec },
  });
}

export const claim = (name, spec = {}) =>
  object('v1', 'PersistentVolumeClaim', name, {
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } }, ...spec },
  });

export const policy = (name, app, spec) =>
  object('networking.k8s.io/v1', 'NetworkPolicy', name, { spec: { podSelector: { matchLabels: { app } }, ...spec } });

export const mounting = (source) => ({
  container: { volumeMounts: [{ name: 'data', mountPath: '/data' }] },
  volumes: [{ name: 'data', ...source }],
});

export const shell = (script, more = {}) => ({ container: { command: ['sh', '-c', script], ...more } });

export const tlsSecret = (name, { cert, key }) =>
  object('v1', 'Secret', name, { type: 'kubernetes.io/tls', stringData: { 'tls.crt': cert, 'tls.key': key } });
