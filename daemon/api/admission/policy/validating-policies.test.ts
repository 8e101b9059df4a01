import t from 'tap';
import { crdVersion, customDefinition } from '../../../apimachinery/testing/custom-kind.ts';
import { validatingadmissionpolicies } from '../../../apimachinery/types/resources.ts';
import { eventually } from '../../../lib/testing/eventually.ts';
import { serveApi } from '../../testing/serve-api.ts';
import { coreRules, crds } from '../../testing/set-up.ts';

const base = '/apis/admissionregistration.k8s.io/v1';
const collection = '/api/v1/namespaces/default/configmaps';
const configMap = (name: string, data: Record<string, string>) => ({ metadata: { name }, data });

t.test('ValidatingAdmissionPolicy', async (t) => {
  const { http, client } = await serveApi(t);
  const policy = (name: string, spec: object) =>
    http.post(`${base}/validatingadmissionpolicies`, {
      metadata: { name },
      spec: { matchConstraints: { resourceRules: coreRules(['configmaps'], ['CREATE', 'UPDATE']) }, ...spec },
    });
  const bind = (name: string, spec: object) =>
    http.post(`${base}/validatingadmissionpolicybindings`, {
      metadata: { name },
      spec: { policyName: name, validationActions: ['Deny'], ...spec },
    });
  const drop = async (name: string) => {
    await http.delete(`${base}/validatingadmissionpolicybindings/${name}`);
    await http.delete(`${base}/validatingadmissionpolicies/${name}`);
  };

  await t.test('a failed validation denies, with variables and a computed message', async (t) => {
    const variables = [
      { name: 'keys', expression: 'has(object.data) ? object.data.map(k, k) : []' },
      { name: 'count', expression: 'size(variables.keys)' },
    ];
    const messageExpression = "'too many keys: ' + string(variables.count)";
    const validations = [{ expression: 'variables.count <= 1', messageExpression, reason: 'Forbidden' }];
    t.equal((await policy('short', { variables, validations })).code, 201);
    t.equal((await http.post(collection, configMap('unbound', { a: '1', b: '2' }))).code, 201, 'not bound yet');
    await bind('short', {});
    t.equal((await http.post(collection, configMap('one', { a: '1' }))).code, 201);
    const refused = await http.post(collection, configMap('two', { a: '1', b: '2' }));
    t.equal(refused.code, 403);
    t.equal(
      refused.body.message,
      `configmaps "two" is forbidden: ValidatingAdmissionPolicy 'short' with binding 'short' denied request: too many keys: 2`,
    );
    t.equal((await http.put(`${collection}/one`, configMap('one', { a: '1', b: '2' }))).code, 403);
    await drop('short');
  });

  await t.test('warnings, match conditions, the authorizer and the namespace', async (t) => {
    await policy('warn', {
      matchConditions: [{ name: 'wanted', expression: "object.metadata.name != 'exempt'" }],
      validations: [
        {
          expression:
            "namespaceObject.metadata.name == 'other' || !authorizer.group('').resource('secrets').namespace('default').check('get').allowed()",
        },
      ],
    });
    await bind('warn', { validationActions: ['Warn'] });
    const warned = await http.post(collection, configMap('warned', {}));
    t.equal(warned.code, 201);
    t.match(
      String(warned.headers['warning']),
      /Validation failed for ValidatingAdmissionPolicy 'warn' with binding 'warn': failed expression: /,
    );
    t.equal((await http.post(collection, configMap('exempt', {}))).headers['warning'], undefined);
    await drop('warn');
  });

  await t.test('parameters come from an object', async (t) => {
    await http.post('/api/v1/namespaces/kube-system/configmaps', configMap('limits', { most: '3' }));
    await policy('limited', {
      paramKind: { apiVersion: 'v1', kind: 'ConfigMap' },
      validations: [{ expression: 'size(object.data.x) <= int(params.data.most)', message: 'x is too long' }],
    });
    const ref = { namespace: 'kube-system', parameterNotFoundAction: 'Deny' };
    await bind('limited', { paramRef: { ...ref, name: 'limits' } });
    t.equal((await http.post(collection, configMap('p1', { x: 'abc' }))).code, 201);
    const refused = await http.post(collection, configMap('p2', { x: 'abcd' }));
    t.equal(refused.code, 422);
    t.match(refused.body.message, /denied request: x is too long$/);
    const missing = await http.post(collection, configMap('p3', {}));
    t.match(missing.body.message, /resulted in error: no such key: data$/, 'an error counts as a failure');
    await http.delete(`${base}/validatingadmissionpolicybindings/limited`);
    await bind('limited', { paramRef: { ...ref, name: 'none' } });
    t.match((await http.post(collection, configMap('p4', { x: 'a' }))).body.message, /no params found/);
    await drop('limited');
  });

  await t.test('a binding that only warns denies when it lacks its parameters, and never for a message', async (t) => {
    const paramKind = { apiVersion: 'v1', kind: 'ConfigMap' };
    await policy('soft', { paramKind, validations: [{ expression: 'false', message: 'failed to configure TLS' }] });
    for (const [name, code] of [
      ['limits', 201],
      ['none', 422],
    ] as const) {
      const paramRef = { name, namespace: 'kube-system', parameterNotFoundAction: 'Deny' };
      await bind('soft', { validationActions: ['Warn'], paramRef });
      t.equal((await http.post(collection, configMap(`soft-${name}`, {}))).code, code);
      await http.delete(`${base}/validatingadmissionpolicybindings/soft`);
    }
    await drop('soft');
  });

  await t.test('the status says what has been looked at', async (t) => {
    await policy('checked', { validations: [{ expression: 'object.nothing == 1' }] });
    for await (const event of client.watch(validatingadmissionpolicies, { sendInitialEvents: true })) {
      if (event.type === 'ERROR') throw new Error(event.object.message);
      const { metadata, status } = event.object;
      if (metadata.name !== 'checked' || status?.observedGeneration === undefined) continue;
      t.equal(status.observedGeneration, 1);
      t.equal(status.typeChecking?.expressionWarnings?.[0]?.fieldRef, 'spec.validations[0].expression');
      break;
    }
  });

  await t.test('a policy on a CRD is checked against its schema', async (t) => {
    const spec = { type: 'object', properties: { replicas: { type: 'integer' } } };
    const versions = [crdVersion('v1', { type: 'object', properties: { spec } })];
    await http.post(crds, customDefinition('Gadget', { scope: 'Cluster', versions }));
    await eventually('the CRD is served', async () => (await http.get('/apis/example.com/v1/gadgets')).code === 200);
    const rule = { apiGroups: ['example.com'], apiVersions: ['v1'], operations: ['CREATE'], resources: ['gadgets'] };
    const expressions = [
      "object.spec.replicas > '1'",
      'object.spec.nothing == 1',
      'object.spec.replicas > size(object.metadata.labels)',
    ];
    await policy('custom', {
      matchConstraints: { resourceRules: [rule] },
      validations: expressions.map((expression) => ({ expression })),
    });
    const { expressionWarnings = [] } = await eventually(
      'the policy is checked',
      async () => (await http.get(`${base}/validatingadmissionpolicies/custom`)).body.status?.typeChecking,
    );
    t.equal(expressionWarnings.length, 2);
    t.match(expressionWarnings, [{ warning: "applied to '(int, string)'" }, { warning: "undefined field 'nothing'" }]);
  });

  await t.test('a create with a resource version is refused only after admission', async (t) => {
    await policy('named', { validations: [{ expression: "object.metadata.name != 'denied'" }] });
    await bind('named', {});
    const refusal = async (name: string) =>
      (await http.post(collection, { metadata: { name, resourceVersion: '1' } })).body.message;
    t.match(await refusal('denied'), /ValidatingAdmissionPolicy 'named'/);
    t.match(await refusal('admitted'), /resourceVersion should not be set/);
    await drop('named');
  });
});
