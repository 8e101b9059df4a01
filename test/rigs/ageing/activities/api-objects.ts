import { node, podTemplate } from '../../../../daemon/apimachinery/testing/objects.ts';
import { eventually } from '../../../harness/test-node.ts';
import { demoChart } from '../../../integration/helm/charts.ts';
import { startUntil } from '../cluster.ts';
import { type Activity, object, podOf, type Turn } from './activity.ts';

const admission = 'admissionregistration.k8s.io/v1';
const flowControl = 'flowcontrol.apiserver.k8s.io/v1';
const rbac = 'rbac.authorization.k8s.io/v1';

/** Repeats a request until a metric names the turn. */
const untilCounted = ({ name, kubectl }: Turn, metric: string, request: () => Promise<unknown>): Promise<unknown> =>
  eventually(
    `${metric} of ${name}`,
    async () => {
      await request();
      return new RegExp(`^${metric}.*${name}`, 'm').test(await kubectl('get', '--raw=/metrics'));
    },
    120_000,
    1000,
  );

export const apiObjects: Record<string, Activity> = {
  /** Deletes a namespace with all that is in it. */
  async namespace(turn) {
    const { name, server } = turn;
    await turn.create(object('v1', 'Namespace', name));
    const inside = (kind: string, spec: object): object => ({
      ...object('v1', kind, name),
      metadata: { name, namespace: name },
      spec,
    });
    const objects = [
      inside('ResourceQuota', { hard: { pods: '5' } }),
      inside('LimitRange', { limits: [{ type: 'Container', defaultRequest: { cpu: '1m' } }] }),
      inside('ReplicationController', { replicas: 0, template: podTemplate('none') }),
      podOf({ ...turn, namespace: name }),
    ];
    await eventually('the objects of the namespace', () => server.apply(...objects), 120_000, 1000);
    await server.kubectl(['-n', name, 'wait', '--timeout=110s', '--for=condition=Ready', 'pod', name]);
  },

  async access(turn) {
    const { name, namespace, kubectl, server } = turn;
    const rules = [{ apiGroups: [''], resources: ['configmaps'], verbs: ['list'] }];
    const subjects = [{ kind: 'ServiceAccount', name, namespace }];
    const roles = ['Role', 'ClusterRole'].flatMap((kind) => [
      object(rbac, kind, name, { rules }),
      object(rbac, `${kind}Binding`, name, {
        subjects,
        roleRef: { kind, name, apiGroup: 'rbac.authorization.k8s.io' },
      }),
    ]);
    const flow = {
      priorityLevelConfiguration: { name },
      matchingPrecedence: 50,
      distinguisherMethod: { type: 'ByUser' },
      rules: [
        {
          subjects: [{ kind: 'ServiceAccount', serviceAccount: { name, namespace } }],
          resourceRules: [{ ...rules[0], namespaces: ['*'] }],
        },
      ],
    };
    await turn.create(
      object('v1', 'ServiceAccount', name),
      ...roles,
      object(flowControl, 'PriorityLevelConfiguration', name, {
        spec: { type: 'Limited', limited: { limitResponse: { type: 'Queue', queuing: {} } } },
      }),
      object(flowControl, 'FlowSchema', name, { spec: flow }),
    );
    const token = (await kubectl('create', 'token', name)).trim();
    const url = `https://127.0.0.1:6443/api/v1/namespaces/${namespace}/configmaps`;
    await untilCounted(turn, 'apiserver_flowcontrol_dispatched_requests_total', () =>
      server.namespace.exec(['curl', '-fsSk', '--noproxy', '*', '-H', `Authorization: Bearer ${token}`, url]),
    );
  },

  async crd(turn) {
    const { name, namespace, server, kubectl } = turn;
    const group = `${name}.example.com`;
    const validated = { type: 'object', properties: { size: { type: 'integer' } } };
    const spec = { ...validated, 'x-kubernetes-validations': [{ rule: `self.size > 0 || '${name}' == ''` }] };
    const versions = ['v1', 'v2'].map((version) => ({
      name: version,
      served: true,
      storage: version === 'v1',
      deprecated: version === 'v1',
      schema: { openAPIV3Schema: { type: 'object', properties: { spec } } },
    }));
    const widgets = `widgets.${group}`;
    await turn.create(
      object('apiextensions.k8s.io/v1', 'CustomResourceDefinition', widgets, {
        spec: { group, scope: 'Namespaced', names: { kind: 'Widget', plural: 'widgets' }, versions },
      }),
    );
    await turn.waitFor('condition=Established', `crd/${widgets}`);
    for (const version of ['v1', 'v2']) {
      const widget = object(`${group}/${version}`, 'Widget', version, { spec: { size: 1 } });
      await eventually('a widget', () =>
        server.kubectl(['-n', namespace, 'apply', '--server-side', '-f', '-'], { input: JSON.stringify(widget) }),
      );
    }
    await kubectl('explain', widgets);
    // This watch ends with its CRD.
    const watch = ['kubectl', `--kubeconfig=${server.kubeconfig}`, 'get', `--raw=/apis/${group}/v2/widgets?watch=1`];
    await startUntil(server.namespace, watch, /ADDED/);
  },

  async admission(turn) {
    const { name, webhook, kubectl } = turn;
    const rule = { apiGroups: [''], apiVersions: ['v1'], resources: ['configmaps'], operations: ['CREATE', 'UPDATE'] };
    const objectSelector = { matchLabels: { admit: name } };
    const hook = (prefix: string, clientConfig: object): object => ({
      name: `${prefix}.${name}.example.com`,
      clientConfig,
      rules: [rule],
      objectSelector,
      matchConditions: [{ name, expression: `object.metadata.name == '${name}'` }],
      failurePolicy: 'Ignore',
      sideEffects: 'None',
      admissionReviewVersions: ['v1'],
    });
    const webhooks = [
      hook('up', { url: `${webhook.url}/${name}`, caBundle: btoa(`${webhook.ca}# ${name}\n`) }),
      hook('down', { service: { namespace: 'default', name } }),
    ];
    const validations = [{ expression: `object.metadata.name != '${name}'` }];
    await turn.create(
      object(admission, 'MutatingWebhookConfiguration', name, { webhooks }),
      object(admission, 'ValidatingWebhookConfiguration', name, { webhooks }),
      object(admission, 'ValidatingAdmissionPolicy', name, {
        spec: { matchConstraints: { resourceRules: [rule], objectSelector }, validations },
      }),
      object(admission, 'ValidatingAdmissionPolicyBinding', name, {
        spec: { policyName: name, validationActions: ['Warn'] },
      }),
      object('v1', 'ConfigMap', name),
    );
    let writes = 0;
    const write = () => kubectl('label', '--overwrite', 'configmap', name, `admit=${name}`, `write=${writes++}`);
    await untilCounted(turn, 'apiserver_admission_webhook_request_total', write);
    await untilCounted(turn, 'apiserver_validating_admission_policy_check_total', write);
  },

  /** Objects that refer to what does not exist. */
  async strays(turn) {
    const { name } = turn;
    const group = `${name}.example.com`;
    const service = { namespace: 'default', name };
    await turn.create(
      object('apiregistration.k8s.io/v1', 'APIService', `v1.${group}`, {
        spec: { group, version: 'v1', service, groupPriorityMinimum: 1, versionPriority: 1 },
      }),
      object('storage.k8s.io/v1', 'StorageClass', name, { provisioner: group }),
      object('storage.k8s.io/v1', 'CSIDriver', group, { spec: {} }),
      object('scheduling.k8s.io/v1', 'PriorityClass', name, { value: 1 }),
      object('node.k8s.io/v1', 'RuntimeClass', name, { handler: name }),
      object('coordination.k8s.io/v1', 'Lease', name),
      object('v1', 'PersistentVolumeClaim', name, {
        spec: { storageClassName: name, accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } },
      }),
      object('v1', 'Node', name, node(name, { taints: [{ key: name, effect: 'NoSchedule' }] })),
    );
    await turn.waitFor('condition=Available=false', `apiservice/v1.${group}`);
  },

  async chart(turn) {
    const { name } = turn;
    const spec = { chartContent: demoChart().toString('base64'), valuesContent: `name: ${name}` };
    await turn.create(object('helm.cattle.io/v1', 'HelmChart', name, { spec }));
    await turn.waitFor('condition=Ready', `helmchart/${name}`);
  },

  async token({ name, balsactl }) {
    await balsactl('token', 'create', '--description', name);
    const tokens = JSON.parse(await balsactl('token', 'list', '-o', 'json'));
    await balsactl('token', 'delete', tokens.find(({ description }) => description === name).id);
  },
};
