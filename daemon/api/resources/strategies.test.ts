import t from 'tap';
import { copyJson } from '../../apimachinery/json-value.ts';
import { podQosClass } from '../../apimachinery/pod-qos.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { pod } from '../../apimachinery/testing/objects.ts';
import { context as anyWrite, rowOf } from '../validation/testing/rules.ts';
import { podGracePeriod } from './pod-strategy.ts';
import { resourceRows } from './table.ts';

type Anything = KubernetesObject & { spec?: Record<string, unknown>; status?: Record<string, unknown> };

const context = { ...anyWrite, identity: { name: 'jane', uid: '7', groups: ['dev'], extra: { scopes: ['a'] } } };

t.test('the main path never writes status, the status path nothing else', async (t) => {
  for (const row of resourceRows.filter(({ handle }) => handle.subresources.includes('status'))) {
    if (row.handle.resource === 'certificatesigningrequests') continue;
    const old = { metadata: { name: 'x' }, spec: { before: true }, status: { before: true } } as Anything;
    const main = copyJson({ ...old, status: { after: true } });
    row.prepareForUpdate?.(main, old, context);
    t.match(main.status, { before: true }, `${row.handle.kind}: status kept`);
    const status = copyJson({ ...old, spec: { after: true }, status: { after: true } }) as Anything;
    row.statusStrategy?.prepareForUpdate?.(status, old, { ...context, subresource: 'status' });
    t.same(status.spec, { before: true }, `${row.handle.kind}: spec kept`);
    t.match(status.status, { after: true });
  }
});

t.test('who may write the status of these may not change their labels', async (t) => {
  const kept = resourceRows
    .filter(({ statusStrategy }) => {
      const old = { metadata: { name: 'x', labels: { a: 'old' } }, spec: {}, status: {} } as Anything;
      const status = copyJson({ ...old, metadata: { name: 'x', labels: { a: 'new' } } }) as Anything;
      statusStrategy?.prepareForUpdate?.(status, old, { ...context, subresource: 'status' });
      return status.metadata?.labels?.['a'] === 'old';
    })
    .map(({ handle }) => handle.resource);
  const expected = [
    'apiservices',
    'csinodes',
    'deployments',
    'devicetaintrules',
    'flowschemas',
    'podcertificaterequests',
    'prioritylevelconfigurations',
    'resourceclaims',
    'servicecidrs',
    'storageversionmigrations',
    'validatingadmissionpolicies',
    'volumeattachments',
  ];
  t.same([...new Set(kept)].sort(), expected);
});

const podWithResources = (resources: object, more: object = {}) =>
  pod('x', { containers: [{ name: 'c', resources }], ...more });

t.test('pods', async (t) => {
  t.equal(podQosClass(podWithResources({})), 'BestEffort');
  t.equal(podQosClass(podWithResources({ requests: { cpu: '0' } })), 'BestEffort');
  t.equal(podQosClass(podWithResources({ requests: { cpu: '1' } })), 'Burstable');
  const all = { cpu: '1', memory: '1Gi' };
  t.equal(podQosClass(podWithResources({ requests: all, limits: { cpu: '1000m', memory: '1Gi' } })), 'Guaranteed');
  t.equal(podQosClass(podWithResources({ requests: all, limits: { ...all, cpu: '2' } })), 'Burstable');
  t.equal(podQosClass(podWithResources({ requests: { cpu: '1' }, limits: { cpu: '1' } })), 'Burstable');

  const created = { ...podWithResources({}, { schedulingGates: [{ name: 'g' }] }), status: { phase: 'Running' } };
  rowOf('pods').prepareForCreate!(created, context);
  t.match(created.status, { phase: 'Pending', qosClass: 'BestEffort', conditions: [{ reason: 'SchedulingGated' }] });

  t.equal(podGracePeriod(podWithResources({}), 30), 0, 'no kubelet has it');
  t.equal(podGracePeriod(podWithResources({}, { nodeName: 'n', terminationGracePeriodSeconds: 5 }), undefined), 5);
  t.equal(podGracePeriod(podWithResources({}, { nodeName: 'n' }), 7), 7);
  t.equal(podGracePeriod({ ...podWithResources({}, { nodeName: 'n' }), status: { phase: 'Failed' } }, 7), 0);
});

t.test('old annotations name AppArmor profiles', async (t) => {
  const key = 'container.apparmor.security.beta.kubernetes.io/c';
  const adopt = (annotation: string, more: object = {}) => {
    const warnings: string[] = [];
    const created = { ...podWithResources({}, more), metadata: { name: 'x', annotations: { [key]: annotation } } };
    rowOf('pods').prepareForCreate!(created, { ...context, warn: (text) => warnings.push(text) });
    return { profile: created.spec.containers[0]!.securityContext?.appArmorProfile, warned: warnings.length };
  };
  t.same(adopt('localhost/mine'), { profile: { type: 'Localhost', localhostProfile: 'mine' }, warned: 1 });
  t.same(adopt('localhost/'), { profile: undefined, warned: 1 });
  const whole = { securityContext: { appArmorProfile: { type: 'Unconfined' } } };
  t.same(adopt('unconfined', whole), { profile: undefined, warned: 0 }, 'the pod says so itself');
});

t.test('a status says what older kubelets leave out', async (t) => {
  const condition = (type: string, observedGeneration?: number) => ({
    type,
    status: 'True',
    ...(observedGeneration && { observedGeneration }),
  });
  const old = {
    ...podWithResources({}),
    status: { qosClass: 'BestEffort', observedGeneration: 3, conditions: [condition('A', 1), condition('A', 2)] },
  };
  const next = {
    ...podWithResources({}),
    status: { phase: 'Running', conditions: [condition('A'), condition('A', 5)] },
  };
  rowOf('pods').statusStrategy!.prepareForUpdate!(next, old, context);
  t.same(next.status, {
    phase: 'Running',
    qosClass: 'BestEffort',
    observedGeneration: 3,
    conditions: [condition('A', 1), condition('A', 5)],
  });
});

t.test('debug containers and resizes change no labels', async (t) => {
  const old = { ...podWithResources({}), metadata: { name: 'x', labels: { a: 'b' } } };
  for (const subresource of ['ephemeralcontainers', 'resize']) {
    const next = { ...podWithResources({}), metadata: { name: 'x', labels: { a: 'c' }, finalizers: ['a/b'] } };
    rowOf('pods').subresourceStrategies![subresource]!.prepareForUpdate!(next, old, { ...context, subresource });
    t.same(next.metadata, old.metadata, subresource);
  }
});

t.test('what other kinds prepare', async (t) => {
  const job = { metadata: { name: 'j', uid: 'u' }, spec: { template: { spec: { containers: [] } } } } as Anything;
  rowOf('jobs').prepareForCreate!(job, context);
  t.match(job.spec, {
    selector: { matchLabels: { 'batch.kubernetes.io/controller-uid': 'u' } },
    template: { metadata: { labels: { 'controller-uid': 'u', 'job-name': 'j', 'batch.kubernetes.io/job-name': 'j' } } },
  });
  t.match(job.metadata, { labels: { 'job-name': 'j' } });
  const namespace = { metadata: { name: 'n' }, spec: {} } as Anything;
  rowOf('namespaces').prepareForCreate!(namespace, context);
  t.match(namespace, { spec: { finalizers: ['kubernetes'] }, status: { phase: 'Active' } });
  const request = { metadata: { name: 'r' }, spec: { username: 'forged' } } as Anything;
  rowOf('certificatesigningrequests').prepareForCreate!(request, context);
  t.same(request.spec, { username: 'jane', uid: '7', groups: ['dev'], extra: { scopes: ['a'] } });
  const daemonSet = { metadata: { name: 'd' }, spec: { template: { a: 1 } } } as Anything;
  const row = rowOf('daemonsets');
  row.prepareForCreate!(daemonSet, context);
  const next = copyJson({ ...daemonSet, spec: { template: { a: 2 } } }) as Anything;
  row.prepareForUpdate!(next, daemonSet, context);
  t.same(next.metadata?.annotations, { 'deprecated.daemonset.template.generation': '2' });
});

t.test('services keep what they were given', async (t) => {
  const row = rowOf('services');
  const old = {
    metadata: { name: 's' },
    spec: {
      type: 'NodePort',
      clusterIP: '10.96.0.9',
      clusterIPs: ['10.96.0.9'],
      ipFamilies: ['IPv4'],
      ports: [{ port: 80, protocol: 'TCP', nodePort: 30_001 }],
    },
  } as Anything;
  const update = (spec: object) => {
    const next = { metadata: { name: 's' }, spec: copyJson(spec) } as Anything;
    row.prepareForUpdate!(next, old, context);
    return next.spec;
  };
  t.match(update({ type: 'NodePort', ports: [{ port: 80, protocol: 'TCP' }] }), {
    clusterIP: '10.96.0.9',
    clusterIPs: ['10.96.0.9'],
    ports: [{ nodePort: 30_001 }],
  });
  t.notOk('nodePort' in (update({ ...old.spec, type: 'ClusterIP' })!['ports'] as object[])[0]!);
  t.notOk('clusterIP' in update({ ...old.spec, type: 'ExternalName' })!);
});

t.test('two views of one stored object', async (t) => {
  const { stored } = rowOf('events', 'events.k8s.io');
  const event = {
    apiVersion: 'events.k8s.io/v1',
    kind: 'Event',
    metadata: { name: 'e' },
    note: 'n',
    regarding: { name: 'p' },
  };
  const core = stored!.toStored(event);
  t.same(core, {
    apiVersion: 'v1',
    kind: 'Event',
    metadata: { name: 'e' },
    message: 'n',
    involvedObject: { name: 'p' },
    reportingComponent: '',
    reportingInstance: '',
  });
  t.same(stored!.fromStored(core), event);

  const autoscaler = resourceRows.find(({ handle }) => handle.group === 'autoscaling' && handle.version === 'v1')!
    .stored!;
  const target = { kind: 'Deployment', name: 'd' };
  const v1 = {
    apiVersion: 'autoscaling/v1',
    kind: 'HorizontalPodAutoscaler',
    metadata: { name: 'h' },
    spec: { scaleTargetRef: target, minReplicas: 1, maxReplicas: 3, targetCPUUtilizationPercentage: 50 },
    status: { currentReplicas: 1, desiredReplicas: 2 },
  };
  const v2 = autoscaler.toStored(v1);
  t.match(v2, { spec: { metrics: [{ resource: { name: 'cpu', target: { averageUtilization: 50 } } }] } });
  t.same(autoscaler.fromStored(v2), v1);
  const memory = {
    type: 'Resource',
    resource: { name: 'memory', target: { type: 'AverageValue', averageValue: '1Gi' } },
  };
  const rich = { ...v2, spec: { scaleTargetRef: target, minReplicas: 1, maxReplicas: 3, metrics: [memory] } };
  t.same(autoscaler.toStored(autoscaler.fromStored(rich)), rich, 'what v1 has no field for survives in annotations');

  const object = { target, metricName: 'queue', targetValue: '0', averageValue: '5' };
  const annotations = { 'autoscaling.alpha.kubernetes.io/metrics': JSON.stringify([{ type: 'Object', object }]) };
  const [metric] = autoscaler.toStored({ ...v1, metadata: { name: 'h', annotations } }).spec.metrics;
  t.same(metric.object.target, { type: 'AverageValue', averageValue: '5' }, "Go's zero is no second target");
});
