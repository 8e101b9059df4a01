// Fields that the API server itself acts on, drops or refuses.
import t from 'tap';
import { serveApi } from '../testing/serve-api.ts';

const { http } = await serveApi(t);

const core = '/api/v1/namespaces/default';
await http.post(`${core}/serviceaccounts`, { metadata: { name: 'default' } });
const containers = [{ name: 'c', image: 'i' }];
const stored = async (path: string, object: object) => {
  const { code, body } = await http.post(`${path}?dryRun=All`, {
    metadata: { name: 'x', labels: { a: '1', b: '2' } },
    ...object,
  });
  if (code !== 201) throw new Error(body.message);
  return body;
};

t.test("a pod's label keys become part of its selectors", async (t) => {
  const term = { labelSelector: {}, topologyKey: 'zone', matchLabelKeys: ['a'], mismatchLabelKeys: ['b'] };
  const { mismatchLabelKeys: _, ...spread } = { ...term, maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' };
  const affinity = { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } };
  const { spec } = await stored(`${core}/pods`, {
    spec: { containers, affinity, topologySpreadConstraints: [spread] },
  });
  const same = { key: 'a', operator: 'In', values: ['1'] };
  t.same(spec.affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].labelSelector.matchExpressions, [
    same,
    { key: 'b', operator: 'NotIn', values: ['2'] },
  ]);
  t.same(spec.topologySpreadConstraints[0].labelSelector.matchExpressions, [same]);
});

t.test('a pod gets the token of its service account, and the priority of its class', async (t) => {
  const storedSpec = async (spec: object) => (await stored(`${core}/pods`, { spec: { containers, ...spec } })).spec;
  t.equal((await storedSpec({})).volumes.length, 1);
  t.notOk((await storedSpec({ automountServiceAccountToken: false })).volumes);
  for (const spec of [{ serviceAccountName: 'none' }, { serviceAccount: 'none' }])
    await t.rejects(storedSpec(spec), /serviceaccount "none" not found/);
  await t.rejects(storedSpec({ priorityClassName: 'none' }), /no PriorityClass with name none/);
});

t.test('an ephemeral container has none of the fields that would make it a part of the service', async (t) => {
  const { body: pod } = await http.post(`${core}/pods`, { metadata: { name: 'p' }, spec: { containers } });
  const probe = { exec: { command: ['true'] } };
  const fields = {
    ports: [{ containerPort: 80 }],
    resources: { limits: { cpu: '1' } },
    resizePolicy: [{ resourceName: 'cpu', restartPolicy: 'NotRequired' }],
    restartPolicy: 'Always',
    restartPolicyRules: [{ action: 'Restart', exitCodes: { operator: 'In', values: [1] } }],
    lifecycle: { postStart: probe },
    livenessProbe: probe,
    readinessProbe: probe,
    startupProbe: probe,
  };
  const ephemeralContainers = [{ name: 'debug', image: 'i', ...fields }];
  const { body } = await http.put(`${core}/pods/p/ephemeralcontainers`, {
    ...pod,
    spec: { ...pod.spec, ephemeralContainers },
  });
  for (const name of Object.keys(fields)) t.match(body.message, `[0].${name}: Forbidden`);
});

t.test('a Job keeps its own selector with manualSelector, and a load balancer may do without node ports', async (t) => {
  const selector = { matchLabels: { a: '1' } };
  const template = { metadata: { labels: { a: '1' } }, spec: { containers, restartPolicy: 'Never' } };
  const job = await stored('/apis/batch/v1/namespaces/default/jobs', {
    spec: { manualSelector: true, selector, template },
  });
  t.same(job.spec.selector, selector);
  const nodePort = async (allocateLoadBalancerNodePorts: boolean) => {
    const spec = { type: 'LoadBalancer', ports: [{ port: 80 }], allocateLoadBalancerNodePorts };
    return (await stored(`${core}/services`, { spec })).spec.ports[0].nodePort;
  };
  t.ok(await nodePort(true));
  t.notOk(await nodePort(false));
});

t.test('a claim grows only if its class has allowVolumeExpansion', async (t) => {
  for (const allowVolumeExpansion of [true, false]) {
    const name = `grows-${allowVolumeExpansion}`;
    await http.post('/apis/storage.k8s.io/v1/storageclasses', {
      metadata: { name },
      provisioner: 'a.test/b',
      allowVolumeExpansion,
    });
    const size = (storage: string) => ({
      accessModes: ['ReadWriteOnce'],
      storageClassName: name,
      resources: { requests: { storage } },
    });
    const claims = `${core}/persistentvolumeclaims`;
    const { body: made } = await http.post(claims, { metadata: { name }, spec: size('1Gi') });
    const { body: bound } = await http.put(`${claims}/${name}/status`, { ...made, status: { phase: 'Bound' } });
    const { code } = await http.put(`${claims}/${name}`, { ...bound, spec: { ...bound.spec, ...size('2Gi') } });
    t.equal(code, allowVolumeExpansion ? 200 : 403);
  }
});

t.test("a claim's source must be in its own namespace", async (t) => {
  const withSourceIn = (namespace: string) => {
    const dataSourceRef = { kind: 'PersistentVolumeClaim', name: 'a', namespace };
    const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } }, dataSourceRef };
    return stored(`${core}/persistentvolumeclaims`, { spec });
  };
  await t.rejects(withSourceIn('other'), /another namespace is not supported/);
  t.match(await withSourceIn('default'), { spec: { dataSource: { name: 'a' } } });
});

t.test('what upstream drops by default is dropped', async (t) => {
  const slice = { addressType: 'IPv4', endpoints: [{ addresses: ['10.0.0.1'], deprecatedTopology: { a: 'b' } }] };
  const { endpoints } = await stored('/apis/discovery.k8s.io/v1/namespaces/default/endpointslices', slice);
  t.notOk(endpoints[0].deprecatedTopology);
});

t.test('the fields of gates that are off are dropped from pods, workloads and storage', async (t) => {
  const container = {
    ...containers[0],
    hostCgroupNamespace: true,
    securityContext: { cgroupOptions: { mountMode: 'ReadWrite' } },
    volumeMounts: [{ name: 'v', mountPath: '/v', bindMountOptions: ['noexec'] }],
  };
  const spec = {
    containers: [container],
    volumes: [{ name: 'v' }],
    podNetwork: 'Default',
    evictionResponders: [{ name: 'a.test/b', priority: 1 }],
  };
  const gated =
    /hostCgroupNamespace|cgroupOptions|bindMountOptions|podNetwork|evictionResponders|"scheduling"|"rule"|driverRegistrations/;
  const isDropped = ({ spec }) => t.notMatch(JSON.stringify(spec), gated);
  isDropped(await stored(`${core}/pods`, { spec }));

  const { body: pod } = await http.post(`${core}/pods`, { metadata: { name: 'gated' }, spec });
  const ephemeralContainers = [{ ...container, name: 'debug' }];
  const path = `${core}/pods/gated/ephemeralcontainers`;
  const { body: debugged } = await http.put(path, { ...pod, spec: { ...pod.spec, ephemeralContainers } });
  t.equal(debugged.spec.ephemeralContainers.length, 1);
  isDropped(debugged);

  const scheduling = { schedulingPolicy: { gang: {} } };
  const template = { metadata: { labels: { a: '1' } }, spec };
  const selector = { matchLabels: { a: '1' } };
  isDropped(await stored('/apis/apps/v1/namespaces/default/deployments', { spec: { scheduling, selector, template } }));

  const podFailurePolicy = { rules: [{ name: 'rule', action: 'Ignore', onPodConditions: [{ type: 'A' }] }] };
  const job = { scheduling, podFailurePolicy, template: { spec: { ...spec, restartPolicy: 'Never' } } };
  isDropped(await stored('/apis/batch/v1/namespaces/default/jobs', { spec: job }));

  const driverRegistrations = [{ name: 'a.test', nodeID: 'n' }];
  isDropped(await stored('/apis/storage.k8s.io/v1/csinodes', { spec: { drivers: [], driverRegistrations } }));
});

t.test('a pod is refused if it asks for a protection whose gate is off', async (t) => {
  const withSpec = (spec: object) => stored(`${core}/pods`, { spec: { containers, ...spec } });
  await t.rejects(withSpec({ podNetwork: 'Isolated' }), /spec.podNetwork: Forbidden/);
  const withProfile = (type: string) => withSpec({ securityContext: { seccompProfile: { type, oci: { ref: 'a' } } } });
  await t.rejects(withProfile('OCI'), /seccompProfile.type: Unsupported value/);
  await t.rejects(withProfile('Unconfined'), /seccompProfile.oci: Invalid value/);
});
