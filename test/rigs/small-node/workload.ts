import * as resources from '../../../daemon/apimachinery/types/resources.ts';

const namespaceCount = 3;
const image = 'balsa.local/demo:v1';

function deployment(namespace: string, name: string, replicas: number, container: object, spec: object = {}) {
  const labels = { app: name };
  const containers = [{ name, image, resources: { requests: { memory: '2Mi' } }, ...container }];
  const template = { metadata: { labels }, spec: { containers, ...spec } };
  return { metadata: { namespace, name }, spec: { replicas, selector: { matchLabels: labels }, template } };
}

/** Web servers in three namespaces, an Ingress for those of the first, and one pod that writes to a claim. */
export function* workload(podCount: number) {
  // User-mode Linux starts 30 pods on one CPU, several times slower than hardware does. Hence the longer timeout.
  const probed = { readinessProbe: { httpGet: { path: '/', port: 8080 }, timeoutSeconds: 10 } };
  for (let index = 0; index < namespaceCount; index++) {
    const namespace = `app-${index}`;
    const replicas = Math.floor((podCount - 1 + index) / namespaceCount);
    yield [resources.namespaces, { metadata: { name: namespace } }];
    yield [resources.deployments, deployment(namespace, 'web', replicas, probed)];
  }

  const metadata = { namespace: 'app-0', name: 'web' };
  yield [resources.services, { metadata, spec: { selector: { app: 'web' }, ports: [{ port: 80, targetPort: 8080 }] } }];
  const backend = { service: { name: 'web', port: { number: 80 } } };
  const rules = [{ http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }];
  yield [resources.ingresses, { metadata, spec: { rules } }];

  const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '100Mi' } } };
  yield [resources.persistentvolumeclaims, { metadata: { ...metadata, name: 'data' }, spec: claim }];
  const writer = {
    command: ['sh', '-c', 'while head -c 10000000 /dev/urandom > /data/file; do sleep 300; done'],
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  };
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  yield [resources.deployments, deployment('app-0', 'writer', 1, writer, { volumes })];
}
