import { request } from 'node:https';
import t from 'tap';
import { configmaps as configmapResource, pods } from '../../apimachinery/types/resources.ts';
import { until } from '../../lib/testing/eventually.ts';
import { serveApi } from '../testing/serve-api.ts';
import { bindRole } from '../testing/set-up.ts';

const { server, http, connect } = await serveApi(t);
const slowUser = server.clientCertificate('slow', []);
const slow = connect(slowUser);

const flowControl = '/apis/flowcontrol.apiserver.k8s.io/v1';
const uidOf = async (path: string): Promise<string> => (await http.get(`${flowControl}/${path}`)).body.metadata.uid;
const configmaps = '/api/v1/namespaces/default/configmaps';

t.test('the shipped objects are there, and put back', async (t) => {
  const levels = await http.get(`${flowControl}/prioritylevelconfigurations`);
  t.same(
    levels.body.items.map(({ metadata }: { metadata: { name: string; generation: number } }) => [
      metadata.name,
      metadata.generation,
    ]),
    [
      'catch-all',
      'exempt',
      'global-default',
      'leader-election',
      'node-high',
      'system',
      'workload-high',
      'workload-low',
    ].map((name) => [name, 1]),
  );
  const schemas = await http.get(`${flowControl}/flowschemas`);
  t.equal(schemas.body.items.length, 11);
  for (const { status } of schemas.body.items) {
    t.match(status.conditions, [{ type: 'Dangling', status: 'False', reason: 'Found' }]);
  }
  const outdated = { name: 'shipped-once', annotations: { 'apf.kubernetes.io/autoupdate-spec': 'true' } };
  await http.post(`${flowControl}/prioritylevelconfigurations`, {
    metadata: outdated,
    spec: levels.body.items[0].spec,
  });
  while ((await http.get(`${flowControl}/prioritylevelconfigurations/${outdated.name}`)).code !== 404);
  const old = await uidOf('flowschemas/catch-all');
  const back = (async () => {
    for await (const event of http.watch(`${flowControl}/flowschemas?watch=1&fieldSelector=metadata.name=catch-all`)) {
      const { metadata } = event.object;
      if (event.type === 'ADDED' && metadata.uid !== old) return metadata.uid;
    }
    return old;
  })();
  await http.delete(`${flowControl}/flowschemas/catch-all`);
  t.not(await back, old);
});

t.test('a request is told how it was sorted', async (t) => {
  const answer = await http.get('/version');
  t.equal(answer.headers['x-kubernetes-pf-flowschema-uid'], await uidOf('flowschemas/exempt'));
  t.equal(answer.headers['x-kubernetes-pf-prioritylevel-uid'], await uidOf('prioritylevelconfigurations/exempt'));
  const refused = await slow.get('/api/v1/nodes');
  t.equal(refused.code, 403);
  t.equal(refused.headers['x-kubernetes-pf-flowschema-uid'], await uidOf('flowschemas/global-default'));
});

/** Sends the user `slow`'s requests that `rule` matches to a new level without shares. */
async function confine(schema: string, matchingPrecedence: number, rule: object, level: string, limitResponse: object) {
  const limited = { nominalConcurrencyShares: 0, borrowingLimitPercent: 0, limitResponse };
  await http.post(`${flowControl}/prioritylevelconfigurations`, {
    metadata: { name: level },
    spec: { type: 'Limited', limited },
  });
  const rules = [{ subjects: [{ kind: 'User', user: { name: 'slow' } }], resourceRules: [rule] }];
  const spec = { matchingPrecedence, priorityLevelConfiguration: { name: level }, rules };
  await http.post(`${flowControl}/flowschemas`, { metadata: { name: schema }, spec });
}

t.test('a level without room refuses, and says when to come back', async (t) => {
  const everything = { verbs: ['*'], apiGroups: ['*'], resources: ['*'], namespaces: ['*'] };
  await confine('slow', 10, everything, 'one', { type: 'Reject' });
  await bindRole(http, 'edit', 'slow');
  // A body that is not complete keeps its request in flight; the server asks for it when the request has its seat.
  const body = JSON.stringify({ metadata: { name: 'late' } });
  const late = request(server.api.url + configmaps, {
    method: 'POST',
    ca: server.ca,
    ...slowUser,
    headers: { 'content-type': 'application/json', 'content-length': body.length, expect: '100-continue' },
  });
  late.write(body.slice(0, 5));
  const code = new Promise((resolve, reject) => {
    late.on('response', (response) => resolve(response.statusCode));
    late.on('error', reject);
  });
  for (;;) {
    const dump = await http.get('/debug/api_priority_and_fairness/dump_priority_levels');
    if (/^one, +0, +false, +false, +0, +1, +1, /m.test(dump.text)) break;
  }
  const refused = await slow.get(configmaps);
  t.equal(refused.code, 429);
  t.equal(refused.text, 'Too many requests, please try again later.\n');
  t.equal(refused.headers['retry-after'], '1');
  t.equal((await http.get(configmaps)).code, 200, 'others are served');
  const { text } = await http.get('/metrics');
  const flow = 'priority_level="one",flow_schema="slow"';
  t.match(text, `apiserver_flowcontrol_rejected_requests_total{${flow},reason="concurrency-limit"} 1`);
  t.match(text, `apiserver_flowcontrol_request_wait_duration_seconds_bucket{le="0",${flow},execute="true"} 1`);
  t.match(text, `apiserver_flowcontrol_request_wait_duration_seconds_count{${flow},execute="false"} 1`);
  t.match(text, `apiserver_flowcontrol_request_execution_seconds_bucket{le="+Inf",${flow},type="regular"}`);
  t.match(text, /^apiserver_request_sli_duration_seconds_bucket\{le="0.05",verb="GET"/m);
  t.match(text, /^apiserver_request_terminations_total\{verb="LIST",.*resource="configmaps",.*code="429"\} 1$/m);
  late.end(body.slice(5));
  t.equal(await code, 201);
});

t.test('an in-process client waits in the queue of its level like any other', async (t) => {
  const creates = { verbs: ['create'], apiGroups: [''], resources: ['configmaps'], namespaces: ['default'] };
  await confine('narrow', 9, creates, 'narrow', { type: 'Queue', queuing: {} });
  // A consistent list returns once the caches have both.
  await http.get(`${flowControl}/flowschemas`);
  const client = server.api.clientFor({ name: 'slow', groups: ['system:authenticated'] });
  const create = (index: number) =>
    client.create(configmapResource, { metadata: { name: `queued-${index}`, namespace: 'default' } });
  await Promise.all([0, 1, 2, 3, 4].map(create));
  const { text } = await http.get('/metrics');
  const flow = 'priority_level="narrow",flow_schema="narrow"';
  t.match(text, `apiserver_flowcontrol_request_wait_duration_seconds_count{${flow},execute="true"} 5`);
  t.match(text, `apiserver_flowcontrol_request_wait_duration_seconds_bucket{le="0",${flow},execute="true"} 1`);
});

t.test("a binding waits while nodes' requests queue, and other requests do not", async (t) => {
  const { server: small, http: admin } = await serveApi(t, { settings: { maxRequestsInflight: 10 } });
  const node = small.clientCertificate('system:node:a', ['system:nodes']);
  const headers = { 'content-type': 'application/json', 'content-length': 100 };
  const unfinished = Array.from({ length: 20 }, () => {
    const url = `${small.api.url}/api/v1/namespaces/default/events`;
    const sent = request(url, { method: 'POST', ca: small.ca, ...node, headers, agent: false }).on('error', () => {});
    sent.write('{');
    return sent;
  });
  const isQueueing = async () => {
    const { text } = await admin.get('/metrics');
    return /^apiserver_flowcontrol_current_inqueue_requests\{.*"system".*\} [1-9]/m.test(text);
  };
  await until(isQueueing);
  const client = small.api.clientFor({ name: 'scheduler', groups: ['system:masters'] });
  const key = { namespace: 'default', name: 'absent' };
  const order = [];
  const binding = { metadata: key, target: { kind: 'Node', name: 'a' } };
  const bound = client.createSubresource(pods, key, 'binding', binding).catch(({ code }) => order.push(code));
  for (const name of ['a', 'b', 'c']) await client.create(configmapResource, { metadata: { ...key, name } });
  order.push('others');
  for (const sent of unfinished) sent.destroy();
  await bound;
  t.same(order, ['others', 404]);
});
