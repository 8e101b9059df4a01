import { join } from 'node:path';
import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { defaultAdmissionPlugins } from '../../config/admission-plugins.ts';
import { serveApi } from '../testing/serve-api.ts';
import { parseAdmissionConfig } from './admission-config.ts';

const head = 'apiVersion: apiserver.config.k8s.io/v1\nkind: AdmissionConfiguration\nplugins:\n';
const podSecurity = (fields) =>
  `${head}- name: PodSecurity\n  configuration: {apiVersion: pod-security.admission.config.k8s.io/v1, kind: PodSecurityConfiguration, ${fields}}\n`;
const directory = t.testdir({
  'admission.yaml': `${podSecurity(
    'defaults: {enforce: baseline, warn: restricted, warn-version: v1.30}, exemptions: {namespaces: [kube-system], usernames: [trusted], runtimeClasses: [vm]}',
  )}- {name: EventRateLimit, path: events.yaml}\n`,
  'events.yaml':
    'apiVersion: eventratelimit.admission.k8s.io/v1alpha1\nkind: Configuration\nlimits: [{type: Namespace, qps: 1, burst: 2}]',
});

const pods = (namespace) => `/api/v1/namespaces/${namespace}/pods`;

t.test('configured and optional plug-ins', async (t) => {
  const settings = {
    admissionConfigFile: join(directory, 'admission.yaml'),
    enableAdmissionPlugins: ['AlwaysPullImages', 'EventRateLimit', 'NodeRestriction'],
    disableAdmissionPlugins: ['ServiceAccount'],
  };
  const { http } = await serveApi(t, { settings });
  const create = (namespace, spec, headers = {}) =>
    http.post(`${pods(namespace)}?dryRun=All`, pod('p', spec, { namespace }), headers);
  const hostPid = { hostPID: true };

  t.match((await create('default', hostPid)).body.message, /violates PodSecurity "baseline:latest"/);
  t.match((await create('default', {})).headers.warning, /would violate PodSecurity \\"restricted:v1.30/);
  const labels = { 'pod-security.kubernetes.io/enforce': 'privileged' };
  await http.post('/api/v1/namespaces', { metadata: { name: 'open', labels } });
  t.equal((await create('open', hostPid)).code, 201, 'a label overrides the default');
  t.equal((await create('kube-system', hostPid)).code, 201, 'an exempt namespace');
  const as = (user) => ({ 'impersonate-user': user, 'impersonate-group': 'system:masters' });
  t.equal((await create('default', hostPid, as('trusted'))).code, 201, 'an exempt user');
  t.equal((await create('default', hostPid, as('other'))).code, 403);
  await http.post('/apis/node.k8s.io/v1/runtimeclasses', { metadata: { name: 'vm' }, handler: 'vm' });
  t.equal((await create('default', { ...hostPid, runtimeClassName: 'vm' })).code, 201, 'an exempt RuntimeClass');
  const labelled = await http.merge('/api/v1/namespaces/kube-system', {
    metadata: { labels: { 'pod-security.kubernetes.io/enforce': 'restricted' } },
  });
  t.match(labelled.headers.warning, /exempt from Pod Security/);

  const created = await http.post(pods('default'), pod('p', { initContainers: [{ name: 'i', image: 'i:1' }] }));
  const { initContainers, containers } = created.body.spec;
  t.same([initContainers[0].imagePullPolicy, containers[0].imagePullPolicy], ['Always', 'Always']);
  const newImage = { spec: { containers: [{ name: 'main', image: 'i:2' }] } };
  t.equal((await http.patch(`${pods('default')}/p`, 'strategic-merge-patch+json', newImage)).code, 200);

  const now = performance.now();
  let elapsed = 0;
  t.capture(performance, 'now', () => now + elapsed);
  const event = async (namespace) => {
    const body = { metadata: { generateName: 'e' }, involvedObject: { namespace } };
    return (await http.post(`/api/v1/namespaces/${namespace}/events`, body)).code;
  };
  t.same([await event('open'), await event('open'), await event('open'), await event('default')], [201, 201, 429, 201]);
  elapsed = 1500;
  t.same([await event('open'), await event('open')], [201, 429]);
});

t.test('every default plug-in can be turned off', async (t) => {
  const { http } = await serveApi(t, { settings: { disableAdmissionPlugins: defaultAdmissionPlugins } });
  const { code, body } = await http.post(
    pods('nowhere'),
    pod('p', { priorityClassName: 'none', runtimeClassName: 'none' }, { namespace: 'nowhere' }),
  );
  t.equal(code, 201);
  t.same([body.spec.tolerations, body.spec.volumes], [undefined, undefined]);
});

t.test('EventRateLimit without limits is refused', async (t) => {
  const settings = { enableAdmissionPlugins: ['EventRateLimit'] };
  await t.rejects(serveApi(t, { settings }), /needs its limits in --admission-control/);
});

t.test('errors name the file, the line and the field', async (t) => {
  const cases = [
    [
      podSecurity('defaults: {enforce: strict}'),
      '5: plugins[0].configuration.defaults.enforce: "strict" is not one of',
    ],
    [
      podSecurity('defaults: {enforce-version: "1.30"}'),
      '5: plugins[0].configuration.defaults.enforce-version: must be',
    ],
    [podSecurity('default: {enforce: restricted}'), '5: plugins[0].configuration.default: unknown field'],
    [podSecurity('exemptions: {namespaces: a}'), '5: plugins[0].configuration.exemptions.namespaces: expected list'],
    [`${head}- {name: ImagePolicyWebhook, path: x}`, '4: plugins[0].name: "ImagePolicyWebhook" is not one of'],
    [`${head}- {name: PodSecurity}`, '4: plugins[0]: needs either configuration or path'],
    [`${head}- {name: PodSecurity, path: /nonexistent}`, '4: plugins[0].path: ENOENT'],
    ['', ' kind: "" is not one of AdmissionConfiguration'],
  ];
  for (const [text, message] of cases)
    t.throws(() => parseAdmissionConfig(text, 'a.yaml'), { message: `a.yaml:${message}` }, message);
});
