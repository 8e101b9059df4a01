import t from 'tap';
import { pod } from '../../../apimachinery/testing/objects.ts';
import { serveApi } from '../../testing/serve-api.ts';
import { coreRules } from '../../testing/set-up.ts';

const base = '/apis/admissionregistration.k8s.io/v1';
const pods = '/api/v1/namespaces/default/pods';

t.test('MutatingAdmissionPolicy', async (t) => {
  const { http } = await serveApi(t);
  await http.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
  const policy = async (name: string, mutations: object[], extra: object = {}) => {
    const made = await http.post(`${base}/mutatingadmissionpolicies`, {
      metadata: { name },
      spec: {
        matchConstraints: { resourceRules: coreRules(['pods']) },
        reinvocationPolicy: 'Never',
        mutations,
        ...extra,
      },
    });
    t.equal(made.code, 201, made.text);
    await http.post(`${base}/mutatingadmissionpolicybindings`, { metadata: { name }, spec: { policyName: name } });
  };
  const drop = (name: string) => http.delete(`${base}/mutatingadmissionpolicybindings/${name}`);

  await t.test('an apply configuration is merged', async (t) => {
    const expression =
      'Object{metadata: Object.metadata{labels: {"from": object.metadata.name}}, spec: Object.spec{initContainers: [Object.spec.initContainers{name: "side", image: variables.image, restartPolicy: "Always"}]}}';
    const variables = [{ name: 'image', expression: '"mesh:" + string(1 + 1)' }];
    await policy('sidecar', [{ patchType: 'ApplyConfiguration', applyConfiguration: { expression } }], { variables });
    const made = await http.post(pods, pod('a', { image: 'x' }));
    t.equal(made.code, 201, made.text);
    t.match(made.body, {
      metadata: { labels: { from: 'a' } },
      spec: { containers: [{ name: 'main' }], initContainers: [{ name: 'side', image: 'mesh:2' }] },
    });
    await drop('sidecar');
  });

  await t.test('a JSON patch is applied; one that cannot be is refused', async (t) => {
    const expression =
      '[JSONPatch{op: "add", path: "/metadata/labels", value: {"x": "y"}}, object.metadata.name == "c" ? JSONPatch{op: "remove", path: "/none"} : JSONPatch{op: "test", path: "/metadata/name", value: "b"}]';
    await policy('patch', [{ patchType: 'JSONPatch', jsonPatch: { expression } }]);
    t.equal((await http.post(pods, pod('b', { image: 'x' }))).body.metadata.labels.x, 'y');
    const other = await http.post(pods, pod('other', { image: 'x' }));
    t.same([other.code, other.body.metadata.labels], [201, undefined], 'a test that fails leaves the object alone');
    const refused = await http.post(pods, pod('c', { image: 'x' }));
    t.equal(refused.code, 403);
    t.match(refused.body.message, /^policy 'patch' with binding 'patch' denied request: JSON Patch: /);
    await drop('patch');
  });
});
