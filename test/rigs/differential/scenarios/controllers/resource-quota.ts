import { crdOf, customKind } from '../../../../../daemon/apimachinery/testing/custom-kind.ts';
import { pod } from '../../../../../daemon/apimachinery/testing/objects.ts';
import type { ResourceQuotaSpec } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../../../../daemon/apimachinery/types/resources.ts';
import type { Scenarios } from '../scenario.ts';

const { customresourcedefinitions, persistentvolumeclaims, pods, priorityclasses, resourcequotas, secrets, services } =
  resources;
const widgets = customKind('Widget');

const limits = (names: string): Record<string, string> =>
  Object.fromEntries(names.split(' ').map((name) => [name, '1Ti']));
const scoped = (names: string, scopeName: string, operator = 'Exists', values?: string[]): ResourceQuotaSpec => ({
  hard: limits(names),
  scopeSelector: { matchExpressions: [{ scopeName, operator, values }] },
});

const quotas: Record<string, ResourceQuotaSpec> = {
  empty: {},
  compute: { hard: limits('pods count/pods cpu memory limits.cpu requests.ephemeral-storage hugepages-2Mi') },
  extended: { hard: limits('requests.example.com/gpu limits.example.com/gpu example.com/gpu') },
  objects: { hard: limits('secrets configmaps count/secrets count/widgets.example.com count/jobs.batch') },
  unserved: { hard: limits('count/things.example.com') },
  services: { hard: limits('services services.nodeports services.loadbalancers') },
  storage: {
    hard: limits('persistentvolumeclaims requests.storage gold.storageclass.storage.k8s.io/requests.storage'),
  },
  fast: scoped('persistentvolumeclaims', 'VolumeAttributesClass', 'In', ['fast']),
  'not-fast': scoped('persistentvolumeclaims', 'VolumeAttributesClass', 'NotIn', ['fast']),
  terminating: scoped('pods', 'Terminating'),
  lasting: scoped('pods', 'NotTerminating'),
  'best-effort': scoped('pods count/pods count/secrets', 'BestEffort'),
  high: scoped('pods', 'PriorityClass', 'In', ['high']),
  'not-high': scoped('pods', 'PriorityClass', 'NotIn', ['high']),
  unranked: scoped('pods', 'PriorityClass', 'DoesNotExist'),
};

export const scenarios: Scenarios = {
  'usage is counted and given back': {
    ignore: /^(Events of )?(Pod|PersistentVolumeClaim|Service) /,
    known: [
      { line: /unserved .status.used/, why: 'A count of 0 admits the first objects of a CRD that is installed later.' },
    ],
    async setup(cluster) {
      await cluster.create(customresourcedefinitions, crdOf(widgets));
      await cluster.create(priorityclasses, { metadata: { name: 'high' }, value: 10 });
    },
    async run(cluster) {
      const large = {
        cpu: '1',
        memory: '1Gi',
        'example.com/gpu': '2',
        'hugepages-2Mi': '4Mi',
        'ephemeral-storage': '1G',
      };
      const sidecar = { name: 'side', image: 'app', restartPolicy: 'Always', resources: { requests: { cpu: '50m' } } };
      await cluster.create(pods, pod('plain'));
      await cluster.create(
        pods,
        pod('small', { requests: { cpu: '100m', memory: '64Mi' }, initContainers: [sidecar] }),
      );
      await cluster.create(
        pods,
        pod('large', { priorityClassName: 'high', container: { resources: { limits: large } } }),
      );
      await cluster.create(pods, pod('done', { image: 'exit:0', requests: { cpu: '1' } }));
      await cluster.create(secrets, { metadata: { name: 'one' } });
      await cluster.create(widgets, { metadata: { name: 'one' } });
      for (const type of ['NodePort', 'LoadBalancer'])
        await cluster.create(services, {
          metadata: { name: type.toLowerCase() },
          spec: { type, ports: [{ port: 80 }] },
        });
      for (const [name, storage, volumeAttributesClassName] of [
        ['gold', '1Gi', 'fast'],
        ['fraction', '1.1Gi'],
      ] as const) {
        const spec = {
          accessModes: ['ReadWriteOnce'],
          storageClassName: name,
          volumeAttributesClassName,
          resources: { requests: { storage } },
        };
        await cluster.create(persistentvolumeclaims, { metadata: { name }, spec });
      }
      await cluster.patchStatus(persistentvolumeclaims, 'gold', {
        allocatedResources: { storage: '3Gi' },
        currentVolumeAttributesClassName: 'slow',
      });
      await cluster.quiet();
      for (const [name, spec] of Object.entries(quotas))
        await cluster.create(resourcequotas, { metadata: { name }, spec });
      await cluster.settle('counted');
      await cluster.patch(pods, 'plain', { spec: { activeDeadlineSeconds: 1000 } });
      await cluster.settle('a pod changes its scope');
      await cluster.kubelets.report(await cluster.get(pods, 'small'), 1);
      await cluster.patch(services, 'nodeport', { spec: { type: 'ClusterIP' } });
      await cluster.patch(resourcequotas, 'compute', { spec: { hard: { cpu: null, 'limits.memory': '1' } } });
      await cluster.delete(pods, 'large');
      await cluster.delete(secrets, 'one');
      await cluster.delete(widgets, 'one');
      await cluster.delete(persistentvolumeclaims, 'gold');
      await cluster.settle('given back');
    },
  },
};
