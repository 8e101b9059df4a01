// The verbs and subresources of built-in kinds, while controllers and kubelets act on the same objects.
import t from 'tap';
import { oneOfEach } from '../../../daemon/api/testing/objects.ts';
import { conditionOf, handleOf, type Json, namesOf, type Rest, versionPath } from './rest.ts';
import { startSimulatedCluster, webPod } from './simulated-cluster.ts';

const cluster = await startSimulatedCluster(t);
t.jobs = 4;

let serial = 0;

/** Creates an object of a kind, and returns its target. */
async function createSample(rest: Rest, resource: string, labels = {}): Promise<string> {
  const name = resource === 'ipaddresses' ? `192.0.2.${++serial}` : `sample-${++serial}`;
  const special = {
    cronjobs: { spec: { ...oneOfEach['batch/cronjobs'].spec, schedule: '0 */12 * * ?' } },
    events: { involvedObject: { namespace: rest.namespace } },
    jobs: { spec: { suspend: true, template: webPod({ restartPolicy: 'Never' }) } },
    pods: webPod({ volumes: [{ name: 'inline', csi: { driver: 'csi.example.com' } }] }),
    servicecidrs: { spec: { cidrs: [`10.200.${serial}.0/24`] } },
    services: { spec: { type: 'LoadBalancer', loadBalancerClass: 'example.com/other', ports: [{ port: 80 }] } },
  };
  const sample = special[resource] ?? oneOfEach[`${handleOf(resource).group}/${resource}`];
  await rest.create(resource, name, { ...sample, metadata: { labels } });
  return `${resource}/${name}`;
}

const lifecycles = `clustertrustbundles podcertificaterequests
  configmaps controllerrevisions cronjobs csidrivers csinodes csistoragecapacities daemonsets deviceclasses
  endpointslices events flowschemas ipaddresses jobs limitranges mutatingadmissionpolicies mutatingadmissionpolicybindings nodes
  persistentvolumeclaims persistentvolumes poddisruptionbudgets pods podtemplates prioritylevelconfigurations replicasets
  resourceclaims resourceclaimtemplates resourcequotas resourceslices serviceaccounts servicecidrs services statefulsets storageclasses
  validatingadmissionpolicies validatingadmissionpolicybindings volumeattachments volumeattributesclasses`.split(/\s+/);

t.test('each kind is discovered, created, listed, patched, replaced, watched and deleted', async (t) => {
  t.jobs = 8;
  for (const resource of lifecycles)
    t.test(resource, async (t) => {
      const rest = await cluster.newNamespace();
      const version = versionPath(handleOf(resource));
      t.ok((await rest.get(version)).resources.some(({ name }) => name === resource));
      const selected = `${resource}?labelSelector=sample=${resource}`;
      const { resourceVersion } = (await rest.get(selected)).metadata;
      const first = await createSample(rest, resource, { sample: resource });
      const second = await createSample(rest, resource, { sample: resource });
      const other = await createSample(rest, resource);
      t.equal((await rest.get(`${version}/${selected}`)).items.length, 2, 'listed in all namespaces');

      for (const step of ['merge', 'strategic-merge'])
        await rest.patch(first, { metadata: { labels: { step } } }, step);
      await rest.patch(first, [{ op: 'replace', path: '/metadata/labels/step', value: 'json' }], 'json');
      await rest.update(first, ({ metadata }) => Object.assign(metadata.labels, { step: 'put' }));
      const { apiVersion, kind, metadata } = await rest.get(first);
      const applied = { apiVersion, kind, metadata: { name: metadata.name, labels: { step: 'apply' } } };
      await rest.http.patch(rest.path(`${first}?fieldManager=test&force=true`), 'apply-patch+yaml', applied);
      await rest.delete(first);
      await rest.delete(`${selected},!step`);
      const seen = new Set<string>();
      const watch = rest.http.watch(
        `${rest.path(selected)}&watch=1&timeoutSeconds=60&resourceVersion=${resourceVersion}`,
      );
      for await (const { type, object } of watch) {
        if (type !== 'MODIFIED') seen.add(type);
        else if (object.metadata.labels.step) seen.add(object.metadata.labels.step);
        if (type === 'DELETED') break;
      }
      t.same([...seen], ['ADDED', 'merge', 'strategic-merge', 'json', 'put', 'apply', 'DELETED']);

      await rest.gone(first);
      await rest.gone(second);
      t.notOk((await rest.get(other)).metadata.deletionTimestamp, 'deletecollection keeps to its selector');
      await rest.delete(other);
    });
});

const time = (step: number) => `2026-01-0${step}T00:00:00Z`;
const conditions = (step: number) => ({
  conditions: [
    { type: 'Inspected', status: 'True', reason: `Step${step}`, message: 'fine', lastTransitionTime: time(step) },
  ],
});
const reason = (step: number) => ({ reason: `Step${step}`, message: 'fine' });
const statuses: Record<string, (step: number) => Json> = {
  cronjobs: (step) => ({ lastScheduleTime: time(step) }),
  daemonsets: conditions,
  deployments: conditions,
  flowschemas: conditions,
  jobs: conditions,
  namespaces: conditions,
  persistentvolumeclaims: conditions,
  persistentvolumes: reason,
  poddisruptionbudgets: (step) => ({ disruptedPods: { web: time(step) } }),
  pods: reason,
  prioritylevelconfigurations: conditions,
  replicasets: conditions,
  resourceclaims: (step) => ({
    allocation: {},
    reservedFor: [{ apiGroup: 'example.com', resource: 'users', name: 'a', uid: `${step}` }],
  }),
  resourcequotas: (step) => ({ hard: { pods: `${step}` } }),
  servicecidrs: conditions,
  services: (step) => ({ ...conditions(step), loadBalancer: { ingress: [{ ip: `192.0.2.${step}` }] } }),
  statefulsets: conditions,
  validatingadmissionpolicies: conditions,
  volumeattachments: (step) => ({ attached: step === 1 }),
};

t.test('a status is read, patched and replaced, and the spec stays', async (t) => {
  t.jobs = 8;
  for (const [resource, statusAt] of Object.entries(statuses))
    t.test(resource, async (t) => {
      const rest = await cluster.newNamespace();
      const sample = await createSample(rest, resource);
      const { spec } = await rest.get(`${sample}/status`);
      const patched = await rest.patch(`${sample}/status`, {
        metadata: { annotations: { by: 'patch' } },
        status: statusAt(1),
      });
      t.has(patched, { spec, status: statusAt(1) });
      if (resource.endsWith('jobs')) t.equal(patched.metadata.annotations.by, 'patch');
      t.has(await rest.update(`${sample}/status`, ({ status }) => Object.assign(status, statusAt(2))), {
        spec,
        status: statusAt(2),
      });
      await rest.delete(sample);
    });
});

t.test('the scale subresource is read, replaced and patched, and the pods follow', async (t) => {
  for (const resource of ['deployments', 'replicasets', 'replicationcontrollers', 'statefulsets']) {
    const rest = await cluster.newNamespace();
    const workload = await createSample(rest, resource);
    await rest.update(`${workload}/scale`, ({ spec }) => Object.assign(spec, { replicas: 3 }));
    await rest.waitFor(workload, ({ status }) => status.readyReplicas === 3);
    t.has(await rest.get(`${workload}/scale`), { spec: { replicas: 3 }, status: { replicas: 3, selector: 'app=a' } });
    await rest.patch(`${workload}/scale`, { spec: { replicas: 1 } }, 'strategic-merge');
    await rest.waitFor('pods', ({ items }) => items.length === 1);
  }
});

t.test("a DaemonSet numbers its next revision after a user's ControllerRevision", async (t) => {
  const rest = await cluster.newNamespace();
  const set = await createSample(rest, 'daemonsets');
  await rest.waitFor(set, ({ status }) => status.numberReady === 2);
  const [{ metadata, data }] = (await rest.get('controllerrevisions')).items;
  const labels = { ...metadata.labels, 'controller-revision-hash': 'copy', copied: 'yes' };
  await rest.create('controllerrevisions', 'copy', {
    metadata: { labels, ownerReferences: metadata.ownerReferences },
    data,
    revision: 2,
  });
  await rest.delete('controllerrevisions?labelSelector=!copied');
  await rest.patch(set, { spec: { template: { spec: { terminationGracePeriodSeconds: 1 } } } });
  await rest.waitFor('controllerrevisions', ({ items }) => items.length === 2);
  await rest.delete('controllerrevisions?labelSelector=copied');
  t.same(
    (await rest.get('controllerrevisions')).items.map(({ revision }) => revision),
    [3],
  );
});

t.test("a ResourceQuota's status follows its spec, which a status patch cannot change", async (t) => {
  const rest = await cluster.newNamespace();
  const quota = await createSample(rest, 'resourcequotas');
  const hard = (pods: string) => ({ hard: { pods } });
  t.has(await rest.patch(`${quota}/status`, { spec: hard('7'), status: hard('7') }), {
    spec: hard('500'),
    status: hard('7'),
  });
  await rest.patch(quota, { spec: hard('9') });
  await rest.waitFor(`${quota}/status`, ({ status }) => status.hard.pods === '9');
});

t.test('a namespace is replaced, and gains and loses a finalizer', async (t) => {
  const target = `namespaces/${(await cluster.newNamespace()).namespace}`;
  await cluster.update(target, ({ metadata }) => Object.assign(metadata.labels, { team: 'a' }));
  for (const finalizers of [['kubernetes', 'example.com/hold'], ['kubernetes']]) {
    await cluster.http.put(cluster.path(`${target}/finalize`), {
      ...(await cluster.get(target)),
      spec: { finalizers },
    });
    t.same((await cluster.get(target)).spec, { finalizers });
  }
  t.has(await cluster.get(target), { metadata: { labels: { team: 'a' } }, status: { phase: 'Active' } });
});

t.test('a deleted namespace keeps its other objects until its pods are gone', async (t) => {
  const rest = await cluster.newNamespace();
  const target = `namespaces/${rest.namespace}`;
  await rest.create('pods', 'held', webPod({}, { finalizers: ['example.com/hold'] }));
  await rest.create('configmaps', 'settings');
  await rest.delete(target);
  t.ok(conditionOf(await rest.waitFor(target, 'NamespaceContentRemaining'), 'NamespaceFinalizersRemaining'));
  t.ok((await rest.get('pods/held')).metadata.deletionTimestamp);
  t.ok(namesOf(await rest.get('configmaps')).includes('settings'));
  await rest.patch('pods/held', { metadata: { finalizers: null } });
  await rest.gone(target);
});
