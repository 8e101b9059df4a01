import t from 'tap';
import { decodeObject } from '../../apimachinery/codec/decode.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { resourceRows } from '../resources/table.ts';
import { invalid } from '../status-errors.ts';
import { context, create, created, rowOf, update } from './testing/rules.ts';

const container = { name: 'c', image: 'nginx' };
const podSpec = (more: object = {}) => ({ spec: { containers: [container], ...more } });
const withContainer = (more: object) => ({ spec: { containers: [{ ...container, ...more }] } });
const template = { metadata: { labels: { app: 'a' } }, spec: { containers: [container] } };
const selector = { matchLabels: { app: 'a' } };

t.test('what is right is let through', async (t) => {
  t.same(create('pods', podSpec()), []);
  t.same(create('deployments', { spec: { selector, template } }), []);
  t.same(create('services', { spec: { ports: [{ port: 80 }], selector: { app: 'a' } } }), []);
  t.same(create('configmaps', { data: { 'a.b': 'c' } }), []);
  t.same(create('jobs', { spec: { template: { spec: { ...template.spec, restartPolicy: 'Never' } } } }), []);
  t.same(create('namespaces', {}), []);
  t.same(create('secrets', { stringData: { a: 'b' } }), []);
});

t.test('metadata', async (t) => {
  t.same(create('configmaps', { metadata: { name: 'Foo_Bar' } }), [
    `metadata.name: Invalid value: "Foo_Bar": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')`,
  ]);
  t.same(create('namespaces', { metadata: { name: 'a.b' } }), [
    'metadata.name: Invalid value: "a.b": must not contain dots',
  ]);
  t.same(create('services', { metadata: { name: '1a' }, spec: { ports: [{ port: 1 }] } }), []);
  t.match(
    create('services', { metadata: { name: 'a.b' }, spec: { ports: [{ port: 1 }] } })[0],
    /must not contain dots$/,
  );
  t.match(
    create('configmaps', { metadata: { labels: { 'a b': 'c' } } })[0],
    /^metadata\.labels: Invalid value: "a b": name part/,
  );
  t.match(
    create('configmaps', { metadata: { labels: { a: '-' } } })[0],
    /^metadata\.labels: Invalid value: "-": a valid label/,
  );
  t.same(create('configmaps', { metadata: { annotations: { a: 'x'.repeat(262_144) } } }), [
    'metadata.annotations: Too long: may not be more than 262144 bytes',
  ]);
  t.same(create('roles', { metadata: { name: 'a:b/c' } }), [
    `metadata.name: Invalid value: "a:b/c": may not contain '/'`,
  ]);
});

t.test('pods', async (t) => {
  t.same(create('pods', { spec: {} }), ['spec.containers: Required value']);
  t.same(create('pods', { spec: { containers: [{ name: 'c' }] } }), ['spec.containers[0].image: Required value']);
  t.same(create('pods', { spec: { containers: [container, container] } }), [
    'spec.containers[1].name: Duplicate value: "c"',
  ]);
  t.same(create('pods', podSpec({ restartPolicy: 'Sometimes' })), [
    'spec.restartPolicy: Unsupported value: "Sometimes": supported values: "Always", "OnFailure", "Never"',
  ]);
  t.same(create('pods', withContainer({ imagePullPolicy: 'x' })), [
    'spec.containers[0].imagePullPolicy: Unsupported value: "x": supported values: "Always", "IfNotPresent", "Never"',
  ]);
  t.same(create('pods', withContainer({ volumeMounts: [{ name: 'v', mountPath: '/v' }] })), [
    'spec.containers[0].volumeMounts[0].name: Not found: "v"',
  ]);
  t.same(create('pods', withContainer({ ports: [{ containerPort: 70_000 }] })), [
    'spec.containers[0].ports[0].containerPort: Invalid value: 70000: must be between 1 and 65535, inclusive',
  ]);
  t.same(create('pods', withContainer({ resources: { requests: { cpu: '2' }, limits: { cpu: '1' } } })), [
    'spec.containers[0].resources.requests: Invalid value: "2": must be less than or equal to cpu limit of 1',
  ]);
  t.same(create('pods', withContainer({ resources: { requests: { memory: '-1' } } })), [
    'spec.containers[0].resources.requests[memory]: Invalid value: "-1": must be greater than or equal to 0',
  ]);
  t.same(create('pods', withContainer({ livenessProbe: { successThreshold: 2, exec: { command: ['x'] } } })), [
    'spec.containers[0].livenessProbe.successThreshold: Invalid value: 2: must be 1',
  ]);
  t.same(create('pods', withContainer({ readinessProbe: {} })), [
    'spec.containers[0].readinessProbe: Required value: must specify a handler type',
  ]);
  t.same(create('pods', withContainer({ env: [{ name: 'A', valueFrom: {} }] })), [
    'spec.containers[0].env[0].valueFrom: Invalid value: "": must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`',
  ]);
  t.same(create('pods', podSpec({ volumes: [{ name: 'v', emptyDir: {}, hostPath: { path: '/' } }] })), [
    'spec.volumes[0].hostPath: Forbidden: may not specify more than 1 volume type',
  ]);
  t.same(create('pods', podSpec({ tolerations: [{ operator: 'Equal' }] })), [
    'spec.tolerations[0].operator: Invalid value: "Equal": operator must be Exists when `key` is empty, which means "match all values and all keys"',
  ]);
});

t.test('pod updates', async (t) => {
  t.same(update('pods', podSpec(), withContainer({ image: 'other' })), []);
  const refused = update('pods', podSpec({ nodeName: 'a' }), podSpec({ nodeName: 'b' }));
  t.equal(refused.length, 1);
  t.match(
    refused[0],
    'spec: Forbidden: pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative),`spec.schedulingGates` (only deletions of existing scheduling gates),`spec.nodeSelector` (only additions, and only while the pod has scheduling gates),`spec.affinity.nodeAffinity` (only while the pod has scheduling gates)\n',
  );
  t.match(refused[0], '\n- "NodeName": "a",\n+ "NodeName": "b",\n');
  t.same(update('pods', podSpec(), { spec: { containers: [container, { ...container, name: 'd' }] } }), [
    'spec.containers: Forbidden: pod updates may not add or remove containers',
  ]);
  const toleration = { key: 'a', operator: 'Exists' };
  t.same(update('pods', podSpec(), podSpec({ tolerations: [toleration] })), []);
  t.same(update('pods', podSpec({ tolerations: [toleration] }), podSpec()), [
    'spec.tolerations: Forbidden: existing toleration can not be modified except its tolerationSeconds',
  ]);
});

t.test('workloads', async (t) => {
  const mismatch =
    'spec.template.metadata.labels: Invalid value: {"app":"a"}: `selector` does not match template `labels`';
  t.same(create('deployments', { spec: { template } }), ['spec.selector: Required value', mismatch]);
  t.same(create('daemonsets', { spec: { template } }), [mismatch]);
  const unusable = { matchExpressions: [{ key: 'app', operator: 'Is' }] };
  t.same(create('deployments', { spec: { template, selector: unusable } }), [
    'spec.selector.matchExpressions[0].operator: Invalid value: "Is": not a valid selector operator',
    'spec.selector: Invalid value: {"matchExpressions":[{"key":"app","operator":"Is"}]}: invalid label selector',
  ]);
  t.same(create('deployments', { spec: { selector: { matchLabels: { app: 'b' } }, template } }), [
    'spec.template.metadata.labels: Invalid value: {"app":"a"}: `selector` does not match template `labels`',
  ]);
  t.same(create('deployments', { spec: { selector, template: { ...template, metadata: {} } } }), [
    'spec.template.metadata.labels: Invalid value: null: `selector` does not match template `labels`',
  ]);
  t.same(create('deployments', { spec: { selector, template, replicas: -1 } }), [
    'spec.replicas: Invalid value: -1: must be greater than or equal to 0',
  ]);
  const rollingUpdate = { maxSurge: 0, maxUnavailable: 0 };
  t.same(create('deployments', { spec: { selector, template, strategy: { rollingUpdate } } }), [
    'spec.strategy.rollingUpdate.maxUnavailable: Invalid value: 0: may not be 0 when `maxSurge` is 0',
  ]);
  t.same(create('deployments', { spec: { selector, template, strategy: { type: 'Rolling' } } }), [
    'spec.strategy: Unsupported value: {"Type":"Rolling","RollingUpdate":null}: supported values: "Recreate", "RollingUpdate"',
  ]);
  const moved = { metadata: { labels: { app: 'b', a: 'b' } }, spec: template.spec };
  t.same(
    update(
      'deployments',
      { spec: { selector, template } },
      { spec: { selector: { matchLabels: { app: 'b', a: 'b' } }, template: moved } },
    ),
    ['spec.selector: Invalid value: {"matchLabels":{"a":"b","app":"b"}}: field is immutable'],
  );
  t.same(
    update(
      'statefulsets',
      { spec: { selector, template, serviceName: 'a' } },
      { spec: { selector, template, serviceName: 'b' } },
    ),
    ['spec.serviceName: Invalid value: "b": field is immutable'],
  );
  t.same(create('jobs', { spec: { template } }), [
    'spec.template.spec.restartPolicy: Required value: valid values: "OnFailure", "Never"',
  ]);
  const jobTemplate = { spec: { template: { spec: { ...template.spec, restartPolicy: 'Never' } } } };
  t.same(create('cronjobs', { spec: { schedule: '* * *', jobTemplate } }), [
    'spec.schedule: Invalid value: "* * *": expected exactly 5 fields, found 3: [* * *]',
  ]);
  t.same(create('cronjobs', { spec: { schedule: '61 * * * *', jobTemplate } }), [
    'spec.schedule: Invalid value: "61 * * * *": end of range (61) above maximum (59): 61',
  ]);
  t.same(create('cronjobs', { spec: { schedule: '*/5 1-3 * jan mon', jobTemplate } }), []);
});

t.test("the owners that turn off a node's preemption for resizes", async (t) => {
  const refusal = (disableResizePreemption: string[]) =>
    create('nodes', { spec: { podPreemptionPolicy: { disableResizePreemption } } });
  const field = 'spec.podPreemptionPolicy.disableResizePreemption';
  t.same(refusal(['example.com/a', 'b']), []);
  t.same(refusal(['a', 'a']), [`${field}[1]: Duplicate value: "a"`]);
  t.match(refusal(['a b']), [`${field}[0]: Invalid value: "a b"`]);
  t.match(refusal(Array.from({ length: 21 }, (_, index) => `a${index}`)), [`${field}: Too many: 21`]);
});

t.test('stateful sets', async (t) => {
  const refusal = (spec: object, metadata: object = {}) =>
    create('statefulsets', { metadata, spec: { selector, template, ...spec } });
  t.same(refusal({}, { name: 'a.b' }), ['metadata.name: Invalid value: "a.b": must not contain dots']);
  t.same(refusal({ serviceName: 'a.b' }), ['spec.serviceName: Invalid value: "a.b": must not contain dots']);
  t.same(refusal({ persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Keep' } }), [
    'spec.persistentVolumeClaimRetentionPolicy.whenDeleted: Unsupported value: "Keep": supported values: "Retain", "Delete"',
  ]);
  t.same(refusal({ updateStrategy: { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: 0 } } }), [
    'spec.updateStrategy.rollingUpdate.maxUnavailable: Invalid value: 0: cannot be 0',
  ]);
  t.same(refusal({ updateStrategy: { type: 'Recreate' } }), []);
  t.match(refusal({ updateStrategy: { type: 'Recreate', rollingUpdate: {} } }), [
    /^spec.updateStrategy.rollingUpdate: .*only allowed for updateStrategy 'RollingUpdate'$/,
  ]);
  const claim = { metadata: { name: 'data' }, spec: { accessModes: ['ReadWriteOnce'] } };
  t.same(refusal({ volumeClaimTemplates: [claim] }), [
    'spec.volumeClaimTemplates[0].spec.resources[storage]: Required value',
  ]);
});

t.test('services, config, roles, ingress, budgets', async (t) => {
  t.same(create('services', { spec: {} }), ['spec.ports: Required value']);
  t.same(create('services', { spec: { ports: [{ port: 80 }, { port: 81 }] } }), [
    'spec.ports[0].name: Required value',
    'spec.ports[1].name: Required value',
  ]);
  t.same(create('services', { spec: { type: 'X', ports: [{ port: 80 }] } }), [
    'spec.type: Unsupported value: "X": supported values: "ClusterIP", "ExternalName", "LoadBalancer", "NodePort"',
  ]);
  const ip = (clusterIP: string) => ({ spec: { clusterIP, clusterIPs: [clusterIP], ports: [{ port: 80 }] } });
  t.same(update('services', ip('10.96.0.1'), ip('10.96.0.2')), [
    'spec.clusterIPs[0]: Invalid value: ["10.96.0.2"]: may not change once set',
  ]);
  t.match(
    create('configmaps', { data: { 'a b': '' } })[0],
    /^data\[a b\]: Invalid value: "a b": a valid config key must/,
  );
  t.same(update('configmaps', { immutable: true, data: { a: 'b' } }, { immutable: true, data: { a: 'c' } }), [
    'data: Forbidden: field is immutable when `immutable` is set',
  ]);
  t.same(update('secrets', { type: 'Opaque' }, { type: 'other' }), [
    'type: Invalid value: "other": field is immutable',
  ]);
  const docker = (text: string) => {
    const data = { '.dockerconfigjson': Buffer.from(text).toString('base64') };
    return create('secrets', { type: 'kubernetes.io/dockerconfigjson', data });
  };
  const redacted = 'data[.dockerconfigjson]: Invalid value: "<secret contents redacted>":';
  t.same(docker('{"auths":{}}'), []);
  t.same(docker('auths'), [`${redacted} invalid character 'a' looking for beginning of value`]);
  t.same(docker('[]'), [`${redacted} json: cannot unmarshal array into Go value of type map[string]interface {}`]);
  t.same(create('secrets', { type: 'kubernetes.io/tls' }), [
    'data[tls.crt]: Required value',
    'data[tls.key]: Required value',
  ]);
  t.same(create('roles', { rules: [{ verbs: [], apiGroups: [''], resources: ['pods'] }] }), [
    'rules[0].verbs: Required value',
  ]);
  const binding = (name: string) => ({ roleRef: { kind: 'Role', name } });
  t.same(update('rolebindings', binding('a'), binding('b')), [
    'roleRef: Invalid value: {"APIGroup":"rbac.authorization.k8s.io","Kind":"Role","Name":"b"}: field is immutable',
  ]);
  t.same(create('ingresses', { spec: {} }), [
    'spec: Invalid value: null: either `defaultBackend` or `rules` must be specified',
  ]);
  t.same(create('poddisruptionbudgets', { spec: { minAvailable: 1, maxUnavailable: 1 } }), [
    'spec: Invalid value: {"MinAvailable":1,"Selector":null,"MaxUnavailable":1,"UnhealthyPodEvictionPolicy":null}: minAvailable and maxUnavailable cannot be both set',
  ]);
});

t.test('values as the original keeps them', async (t) => {
  const taint = { key: 'a', effect: 'NoSchedule' };
  t.same(create('nodes', { spec: { taints: [taint, taint] } }), [
    'metadata.taints[1]: Duplicate value: {"Key":"a","Value":"","Effect":"NoSchedule","TimeAdded":null}: taints must be unique by key and effect pair',
  ]);
});

t.test('the refusal as a whole', async (t) => {
  const { handle, validate } = rowOf('deployments');
  const errors = validate!(created('deployments', { spec: { replicas: -1, template } }), context);
  const error = invalid(handle, 'x', errors);
  t.equal(error.code, 422);
  t.equal(
    error.message,
    'Deployment.apps "x" is invalid: [spec.replicas: Invalid value: -1: must be greater than or equal to 0, spec.selector: Required value, spec.template.metadata.labels: Invalid value: {"app":"a"}: `selector` does not match template `labels`]',
  );
  t.same(error.status.details, {
    name: 'x',
    group: 'apps',
    kind: 'Deployment',
    causes: [
      {
        reason: 'FieldValueInvalid',
        message: 'Invalid value: -1: must be greater than or equal to 0',
        field: 'spec.replicas',
      },
      { reason: 'FieldValueRequired', message: 'Required value', field: 'spec.selector' },
      {
        reason: 'FieldValueInvalid',
        message: 'Invalid value: {"app":"a"}: `selector` does not match template `labels`',
        field: 'spec.template.metadata.labels',
      },
    ],
  });
});

t.test('no rule stumbles over an object that says nothing', async (t) => {
  for (const row of resourceRows) {
    const { object } = decodeObject<KubernetesObject>(row.handle.definition, { metadata: { name: 'x' } });
    row.defaults?.(object);
    row.prepareForCreate?.(object, context);
    t.ok(Array.isArray(row.validate!(object, context)), row.handle.kind);
  }
});
