import t from 'tap';
import { request } from 'undici';
import { crdVersion, customDefinition } from '../../apimachinery/testing/custom-kind.ts';
import { eventually, lastAnswer } from '../../lib/testing/eventually.ts';
import { serveApi } from '../testing/serve-api.ts';
import { crds } from '../testing/set-up.ts';

const { server, http } = await serveApi(t);

const admission = '/apis/admissionregistration.k8s.io/v1';
const flowControl = '/apis/flowcontrol.apiserver.k8s.io/v1';
const widgetsOf = (name) => `/apis/${name}.example.com/v1/widgets`;

/** By their collections: one object of each kind that metrics name. */
function objectsNamed(name) {
  const group = `${name}.example.com`;
  const metadata = { name };
  const rules = [{ apiGroups: [group], apiVersions: ['*'], resources: ['*'], operations: ['CREATE'] }];
  const clientConfig = { service: { namespace: 'default', name } };
  const hook = { name: group, rules, clientConfig, sideEffects: 'None', admissionReviewVersions: ['v1'] };
  const versions = [crdVersion('v1', { type: 'object' }, { deprecated: true })];
  const subjects = [{ kind: 'User', user: { name } }];
  return Object.entries({
    [crds]: customDefinition('Widget', { group, scope: 'Cluster', versions }),
    [`${admission}/mutatingwebhookconfigurations`]: { metadata, webhooks: [{ ...hook, failurePolicy: 'Ignore' }] },
    [`${admission}/validatingwebhookconfigurations`]: { metadata, webhooks: [{ ...hook, name: `v.${group}` }] },
    [`${admission}/validatingadmissionpolicies`]: {
      metadata,
      spec: { matchConstraints: { resourceRules: rules }, validations: [{ expression: 'false' }] },
    },
    [`${admission}/validatingadmissionpolicybindings`]: {
      metadata,
      spec: { policyName: name, validationActions: ['Warn'] },
    },
    [`${flowControl}/prioritylevelconfigurations`]: {
      metadata,
      spec: { type: 'Limited', limited: { limitResponse: { type: 'Reject' } } },
    },
    [`${flowControl}/flowschemas`]: {
      metadata,
      spec: {
        priorityLevelConfiguration: { name },
        rules: [{ subjects, nonResourceRules: [{ verbs: ['*'], nonResourceURLs: ['*'] }] }],
      },
    },
  });
}

const widget = (name) => ({ apiVersion: `${name}.example.com/v1`, kind: 'Widget', metadata: { name: 'one' } });

async function createAndUse(t, name) {
  const [[, crd], ...others] = objectsNamed(name);
  await http.post(crds, crd);
  await eventually('a widget', async () => (await http.post(widgetsOf(name), widget(name))).code === 201);
  const watch = await request(`${server.api.url}${widgetsOf(name)}?watch=1`, { dispatcher: http.agent });
  await new Promise((resolve) => watch.body.on('error', resolve).on('data', resolve));
  for (const [path, object] of others) t.equal((await http.post(path, object)).code, 201, path);
  t.equal((await http.post(widgetsOf(name), widget(name))).code, 500, 'the validating webhook is not there');
}

async function metricsNaming(name) {
  const lines = (await http.get('/metrics')).text
    .split('\n')
    .filter((line) => line.includes(`"${name}`) || line.includes(`.${name}`));
  return [...new Set(lines.map((line) => line.slice(0, line.indexOf('{'))))].sort();
}

t.test('the series of deleted objects are removed', async (t) => {
  await createAndUse(t, 'kept');
  await createAndUse(t, 'deleted');
  const named = await metricsNaming('kept');
  for (const metric of [
    'apiserver_request_total',
    'apiserver_requested_deprecated_apis',
    'apiserver_longrunning_requests',
    'apiserver_watch_events_total',
    'etcd_requests_total',
    'apiserver_admission_webhook_admission_duration_seconds_bucket',
    'apiserver_admission_webhook_rejection_count',
    'apiserver_admission_webhook_fail_open_count',
    'apiserver_validating_admission_policy_check_total',
    'apiserver_flowcontrol_current_executing_requests',
    'apiserver_flowcontrol_nominal_limit_seats',
  ])
    t.ok(named.includes(metric), metric);

  for (const [path, { metadata }] of objectsNamed('deleted')) await http.delete(`${path}/${metadata.name}`);
  const left = await lastAnswer(
    () => metricsNaming('deleted'),
    (metrics) => metrics.length === 0,
    20_000,
  );
  t.same(left, [], 'no series names what was deleted');
  t.same(await metricsNaming('kept'), named, 'the others stay');
});
