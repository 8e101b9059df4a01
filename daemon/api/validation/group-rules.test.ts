import t from 'tap';
import { oneOfEach } from '../testing/objects.ts';
import { create, update } from './testing/rules.ts';

t.test('autoscalers', async (t) => {
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };
  const refused = (spec: object) =>
    create('horizontalpodautoscalers', { spec: { scaleTargetRef, maxReplicas: 3, ...spec } });
  t.same(refused({}), []);
  t.same(refused({ maxReplicas: 0, minReplicas: undefined }), [
    'spec.maxReplicas: Required value: must be set and greater than 0',
    'spec.maxReplicas: Invalid value: 0: must be greater than or equal to `minReplicas`',
  ]);
  const target = { type: 'Utilization', averageUtilization: 50 };
  t.same(refused({ metrics: [{ type: 'Resource', resource: { name: 'cpu', target } }] }), []);
  t.same(refused({ metrics: [{ type: 'Pods' }] }), [
    'spec.metrics[0].pods: Required value: must populate information for the given metric source',
  ]);
  t.same(refused({ metrics: [{ type: 'Resource', resource: { name: 'cpu', target: { type: 'Value' } } }] }), [
    'spec.metrics[0].resource.target.averageUtilization: Required value: must set either a target raw value or a target utilization',
  ]);
  t.same(refused({ metrics: [{ type: 'Resource', pods: { metric: { name: 'm' }, target } }] }), [
    'spec.metrics[0].pods.target.averageValue: Required value: must specify a positive target averageValue',
    'spec.metrics[0].resource: Required value: must populate information for the given metric source',
  ]);
  const bare = { scaleTargetRef: { kind: 'Deployment', name: 'web' } };
  const noGroup = 'spec.scaleTargetRef.apiVersion: Invalid value: "": apiVersion must specify API group';
  t.same(refused(bare), [noGroup]);
  t.same(refused({ scaleTargetRef: { kind: 'ReplicationController', name: 'web' } }), []);
  const old = { spec: { ...bare, maxReplicas: 3 } };
  t.same(update('horizontalpodautoscalers', old, { spec: { ...bare, maxReplicas: 4 } }), []);
  t.same(refused({ behavior: { scaleDown: { policies: [{ type: 'Pods', value: 0, periodSeconds: 1801 }] } } }), [
    'spec.behavior.scaleDown.policies[0].value: Invalid value: 0: must be greater than zero',
    'spec.behavior.scaleDown.policies[0].periodSeconds: Invalid value: 1801: must be less than or equal to 1800',
  ]);
});

t.test('flow control', async (t) => {
  const rule = { verbs: ['get'], apiGroups: ['*'], resources: ['*'], namespaces: ['*'] };
  const schema = (more: object) => ({
    spec: {
      priorityLevelConfiguration: { name: 'p' },
      rules: [{ subjects: [{ kind: 'User', user: { name: 'u' } }], resourceRules: [rule] }],
      ...more,
    },
  });
  t.same(create('flowschemas', schema({})), []);
  t.same(create('flowschemas', schema({ matchingPrecedence: 1 })), [
    "spec.matchingPrecedence: Invalid value: 1: only the schema named 'exempt' may have matchingPrecedence 1",
  ]);
  t.same(create('flowschemas', schema({ rules: [{ subjects: [{ kind: 'Group' }], resourceRules: [rule] }] })), [
    "spec.rules[0].subjects[0].group: Required value: group is required when subject kind is 'Group'",
  ]);
  const level = (limitResponse: object) => ({ spec: { type: 'Limited', limited: { limitResponse } } });
  t.same(create('prioritylevelconfigurations', level({ type: 'Queue', queuing: {} })), []);
  t.same(create('prioritylevelconfigurations', level({ type: 'Queue' })), [
    'spec.limited.limitResponse.queuing: Required value: must not be empty if limited.limitResponse.type is Limited',
  ]);
});

t.test('storage', async (t) => {
  t.same(create('volumeattributesclasses', { driverName: 'd.example.com' }), [
    'parameters: Required value: must contain at least one key/value pair',
  ]);
  const attributes = (iops: string) => ({ driverName: 'd.example.com', parameters: { iops } });
  t.same(update('volumeattributesclasses', attributes('1'), attributes('2')), [
    'parameters: Forbidden: updates to parameters are forbidden.',
  ]);
  const node = (...drivers: object[]) => ({ spec: { drivers } });
  t.same(create('csinodes', node({ name: 'd', nodeID: 'n' }, { name: 'd', nodeID: '' })), [
    'spec.drivers[1].nodeID: Required value',
    'spec.drivers[1].name: Duplicate value: "d"',
  ]);
  const topology = { matchLabelExpressions: [{ key: 'zone', values: ['a', 'a'] }] };
  t.same(create('storageclasses', { provisioner: 'p', allowedTopologies: [topology] }), [
    'allowedTopologies[0].matchLabelExpressions[0].values[1]: Duplicate value: "a"',
  ]);
});

t.test('the addresses of a service', async (t) => {
  const ports = [{ port: 80 }];
  const service = (spec: object) => create('services', { spec: { ports, ...spec } });
  t.same(service({ clusterIPs: ['10.0.0.1'] }), [
    'spec.clusterIPs: Invalid value: ["10.0.0.1"]: must be empty when `clusterIP` is not specified',
  ]);
  t.same(service({ clusterIP: '10.0.0.1', clusterIPs: ['10.0.0.2', '10.0.0.3'] }), [
    'spec.clusterIPs: Invalid value: ["10.0.0.2","10.0.0.3"]: first value must match `clusterIP`',
    'spec.clusterIPs: Invalid value: ["10.0.0.2","10.0.0.3"]: may specify no more than one IP for each IP family',
  ]);
  t.same(service({ clusterIP: '10.0.0.1', ipFamilies: ['IPv6', 'IPv6'], ipFamilyPolicy: 'Both' }), [
    'spec.ipFamilies[1]: Duplicate value: "IPv6"',
    'spec.ipFamilyPolicy: Unsupported value: "Both": supported values: "PreferDualStack", "RequireDualStack", "SingleStack"',
    'spec.clusterIPs[0]: Invalid value: "10.0.0.1": expected an IPv6 value as indicated by `ipFamilies[0]`',
  ]);
  t.same(service({ type: 'ExternalName', externalName: 'a.b', ipFamilies: ['IPv4'] }), [
    'spec.ipFamilies: Forbidden: may not be set for ExternalName services',
  ]);
  const dual = {
    clusterIP: '10.0.0.1',
    clusterIPs: ['10.0.0.1', 'fd00::1'],
    ipFamilies: ['IPv4', 'IPv6'],
    ipFamilyPolicy: 'PreferDualStack',
    ports,
  };
  const change = (spec: object) => update('services', { spec: dual }, { spec: { ...dual, ...spec } });
  t.same(change({ ipFamilyPolicy: 'SingleStack' }), [], 'the second address goes with the policy');
  t.same(change({ clusterIP: '10.0.0.2' }), [
    'spec.clusterIPs[0]: Invalid value: ["10.0.0.2"]: may not change once set',
    'spec.ipFamilyPolicy: Invalid value: "PreferDualStack": must be set to \'SingleStack\' when releasing the secondary clusterIP',
  ]);
});

t.test('limits and quotas', async (t) => {
  const limits = [{ type: 'Container', min: { cpu: '1' }, max: { cpu: '2' }, maxLimitRequestRatio: { cpu: '3' } }];
  t.same(create('limitranges', { spec: { limits } }), [
    'spec.limits[0].maxLimitRequestRatio[cpu]: Invalid value: "3": ratio 3 is greater than max/min = 2.000000',
  ]);
  const quota = (scopeName: string, operator: string, values: string[]) =>
    create('resourcequotas', { spec: { scopeSelector: { matchExpressions: [{ scopeName, operator, values }] } } });
  t.match(quota('BestEffort', 'In', ['a']), [/^spec.scopeSelector.matchExpressions.operator: .*must be 'Exists' when/]);
  t.same(quota('PriorityClass', 'In', ['a']), []);
});

t.test('policies that change objects', async (t) => {
  const rule = (operation: string) => ({
    resourceRules: [{ apiGroups: [''], apiVersions: ['v1'], operations: [operation], resources: ['pods'] }],
  });
  const mutation = { patchType: 'JSONPatch', jsonPatch: { expression: '[JSONPatch{}]' } };
  const policy = (spec: object) =>
    create('mutatingadmissionpolicies', {
      spec: { matchConstraints: rule('CREATE'), reinvocationPolicy: 'Never', mutations: [mutation], ...spec },
    });
  t.same(policy({ paramKind: { apiVersion: 'example.com/v1', kind: 'Limit' } }), []);
  t.same(policy({ matchConstraints: rule('DELETE') }), [
    'spec.matchConstraints.resourceRules.operations: Unsupported value: "DELETE": supported values: "*", "CONNECT", "CREATE", "UPDATE"',
  ]);
  t.same(policy({ mutations: [{ ...mutation, applyConfiguration: { expression: 'Object{}' } }] }), [
    'spec.mutations[0].applyConfiguration: Invalid value: "{applyConfiguration}": must not be specified when patchType is JSONPatch',
  ]);
  t.same(policy({ paramKind: { apiVersion: 'a/b/c' } }), [
    'spec.paramKind.apiVersion: Invalid value: "a/b/c": unexpected GroupVersion string: a/b/c',
    'spec.paramKind.kind: Required value',
  ]);
  const binding = (spec: object) => create('mutatingadmissionpolicybindings', { spec });
  t.same(binding({ policyName: 'p', paramRef: { name: 'x', parameterNotFoundAction: 'Deny' } }), []);
  t.same(binding({ paramRef: {}, matchResources: rule('DELETE') }), [
    'spec.policyName: Required value',
    'spec.paramRef: Required value: one of name or selector must be specified',
    'spec.paramRef.parameterNotFoundAction: Required value',
    'spec.matchResources.resourceRules.operations: Unsupported value: "DELETE": supported values: "*", "CONNECT", "CREATE", "UPDATE"',
  ]);
});

t.test('what the original refuses is refused in its words', async (t) => {
  const hook = (more: object) => ({
    webhooks: [
      {
        name: 'a.example.com',
        admissionReviewVersions: ['v1'],
        sideEffects: 'None',
        clientConfig: { url: 'https://example.com/x' },
        rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] }],
        ...more,
      },
    ],
  });
  const rule = (...resources: string[]) => ({
    rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources }],
  });
  const service = (more: object) => ({ clientConfig: { service: { name: 'a', namespace: 'b', ...more } } });
  const { spec } = oneOfEach['certificates.k8s.io/certificatesigningrequests'] as { spec: object };
  const csr = (more: object) => ({ spec: { ...spec, ...more } });
  const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const backend = { defaultBackend: { service: { name: 's', port: { number: 80 } } } };
  for (const [resource, object, ...refusals] of [
    ['validatingwebhookconfigurations', hook({})],
    [
      'validatingwebhookconfigurations',
      hook({ clientConfig: { url: 'http://u:p@/?a=b#c' } }),
      `webhooks[0].clientConfig.url: Invalid value: "http": 'https' is the only allowed URL scheme; desired format: https://host[/path]`,
      'webhooks[0].clientConfig.url: Invalid value: "": host must be specified; desired format: https://host[/path]',
      'webhooks[0].clientConfig.url: Invalid value: "u:p": user information is not permitted in the URL',
      'webhooks[0].clientConfig.url: Invalid value: "c": fragments are not permitted in the URL',
      'webhooks[0].clientConfig.url: Invalid value: "a=b": query parameters are not permitted in the URL',
    ],
    [
      'validatingwebhookconfigurations',
      hook(service({ path: '/x//y/', port: 0 })),
      'webhooks[0].clientConfig.service.port: Invalid value: 0: port is not valid: must be between 1 and 65535, inclusive',
      'webhooks[0].clientConfig.service.path: Invalid value: "/x//y/": segment[1] may not be empty',
    ],
    [
      'mutatingwebhookconfigurations',
      hook({ ...rule('a/*', 'a/b'), reinvocationPolicy: 'x', admissionReviewVersions: ['v1', 'v1'] }),
      `webhooks[0].rules[0].resources[1]: Invalid value: "a/b": if 'a/*' is present, must not specify a/b`,
      'webhooks[0].admissionReviewVersions[1]: Invalid value: "v1": duplicate version',
      'webhooks[0].reinvocationPolicy: Unsupported value: "x": supported values: "IfNeeded", "Never"',
    ],
    [
      'certificatesigningrequests',
      csr({ usages: ['client auth', 'client auth'], signerName: 'kubernetes.io/legacy-unknown' }),
      'spec.usages[1]: Duplicate value: "client auth"',
      'spec.signerName: Invalid value: "kubernetes.io/legacy-unknown": the legacy signerName is not allowed via this API version',
    ],
    [
      'runtimeclasses',
      { handler: 'a', overhead: { podFixed: { foo: '1' } } },
      'overhead.limits[foo]: Invalid value: "foo": must be a standard resource type or fully qualified',
      'overhead.limits[foo]: Invalid value: "foo": must be a standard resource for containers',
    ],
    [
      'ingresses',
      {
        metadata: { annotations: { 'kubernetes.io/ingress.class': 'a' } },
        spec: { ...backend, ingressClassName: 'b' },
      },
      'annotations.kubernetes.io/ingress.class: Invalid value: "a": must match `ingressClassName` when both are specified',
    ],
    [
      'ingressclasses',
      { spec: { controller: 'a.b/c', parameters: { kind: 'a/b', name: 'x' } } },
      `spec.parameters.kind: Invalid value: "a/b": may not contain '/'`,
    ],
    [
      'persistentvolumeclaims',
      { spec: { ...claim, dataSource: { kind: 'Other', name: 'x' } } },
      ...['dataSource', 'dataSourceRef'].map(
        (field) =>
          `spec.${field}: Invalid value: "Other": must be 'PersistentVolumeClaim' when referencing the default apiGroup`,
      ),
    ],
  ] as [string, object, ...string[]][]) {
    t.same(create(resource, object), refusals, `${resource} ${JSON.stringify(object)}`);
  }
});
