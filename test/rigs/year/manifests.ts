// An application's objects, as public repositories write them: no annotation, toleration or resources.
import { podSpec } from '../../../daemon/apimachinery/testing/objects.ts';
import { type Application, recreate } from '../../harness/applications/application.ts';
import { imageName } from '../../harness/applications/registry.ts';
import { hostNameOf } from '../../harness/applications/web.ts';

export const claimSize = { storage: '512Mi' };

export interface Surroundings {
  /** Absent for the default class. */
  readonly storageClassName?: string;
  /** The node for a new local volume. */
  readonly home: string;
  readonly nodePort: number;
  readonly isBehindTraefik: boolean;
  readonly keepsOneWriter: boolean;
  readonly certificate: { readonly cert: string; readonly key: string };
}

const namesNoStrategy = ({ kind, spec = {} }: Application): boolean => kind === 'Deployment' && !('strategy' in spec);

function workloadOf(application: Application, { keepsOneWriter }: Surroundings): object {
  const { name, image, kind, storage, config, pod } = application;
  // Kubernetes would destroy its databases in their first rollout, and could then measure no later chore. So it gets the
  // strategy that a careful owner writes.
  const needsRecreate = !keepsOneWriter && storage !== undefined && namesNoStrategy(application);
  const spec = { ...application.spec, ...(needsRecreate && recreate) };

  const hasClaim = storage?.endsWith('claim');
  const volumes = [
    ...(hasClaim ? [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] : []),
    ...(config ? [{ name: 'config', configMap: { name } }] : []),
  ];
  const volumeMounts = volumes.map((volume) => ({ name: volume.name, mountPath: `/${volume.name}` }));
  const given = podSpec(pod);
  const containers = given.containers.map((one) => ({ ...one, image: imageName(image, '1'), volumeMounts }));
  const template = { metadata: { labels: { app: name } }, spec: { ...given, containers, volumes } };

  if (kind === 'CronJob')
    return { apiVersion: 'batch/v1', kind, spec: { ...spec, jobTemplate: { spec: { template } } } };
  return { apiVersion: 'apps/v1', kind, spec: { ...spec, selector: { matchLabels: { app: name } }, template } };
}

function serviceObjects({ name, service }: Application, { nodePort, isBehindTraefik, certificate }: Surroundings) {
  if (service === undefined) return [];
  const { port, exposedBy } = service;
  const exposure =
    exposedBy === 'node port' ? { type: 'NodePort', ports: [{ port, nodePort }] } : { ports: [{ port }] };
  const object = { apiVersion: 'v1', kind: 'Service', spec: { selector: { app: name }, ...exposure } };
  if (exposedBy.endsWith('port')) return [object];

  const host = hostNameOf(name);
  const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name, port: { number: port } } } }];
  const stringData = { 'tls.crt': certificate.cert, 'tls.key': certificate.key };
  const routes = { rules: [{ host, http: { paths } }], tls: [{ hosts: [host], secretName: name }] };
  return [
    object,
    { apiVersion: 'v1', kind: 'Secret', type: 'kubernetes.io/tls', stringData },
    {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'Ingress',
      spec: { ...routes, ...(isBehindTraefik && { ingressClassName: 'traefik' }) },
    },
  ];
}

function claimOf({ name, storage }: Application, { storageClassName, home }: Surroundings): object {
  // The annotation is the scheduler's. It puts the data on the same node of both systems.
  const annotations = storageClassName === '' ? {} : { 'volume.kubernetes.io/selected-node': home };
  const accessModes = [storage === 'NFS claim' ? 'ReadWriteMany' : 'ReadWriteOnce'];
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: 'data', namespace: name, annotations },
    spec: { accessModes, storageClassName, resources: { requests: claimSize } },
  };
}

export const nfsVolume = ({ name }: Application, server: string, path: string): object => ({
  apiVersion: 'v1',
  kind: 'PersistentVolume',
  metadata: { name },
  spec: {
    accessModes: ['ReadWriteMany'],
    capacity: claimSize,
    claimRef: { namespace: name, name: 'data' },
    mountOptions: ['nfsvers=3', 'nolock'],
    nfs: { server, path },
  },
});

export const namespaceOf = ({ name }: Application): object => ({
  apiVersion: 'v1',
  kind: 'Namespace',
  metadata: { name },
});

/** Returns what a chart of the application has. */
export function objectsOf(application: Application, surroundings: Surroundings): object[] {
  const { name, storage, config, moreObjects = [] } = application;
  const named = [
    ...(config ? [{ apiVersion: 'v1', kind: 'ConfigMap', data: config }] : []),
    ...serviceObjects(application, surroundings),
    workloadOf(application, surroundings),
  ];
  return [
    ...moreObjects,
    ...(storage?.endsWith('claim') ? [claimOf(application, surroundings)] : []),
    ...named.map((object) => ({ ...object, metadata: { name, namespace: name } })),
  ];
}
