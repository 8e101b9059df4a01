import t from 'tap';
import { MemoryStore } from '../store/memory-store.ts';
import { serverStatus } from './server-status.ts';

const podOf = (n: number) => ({
  metadata: { name: `p${n}`, namespace: 'default', creationTimestamp: '2020-01-01T00:00:00Z' },
  spec: { nodeName: 'n1', containers: [] },
  status: { phase: 'Running', conditions: [{ type: 'Ready', status: n === 599 ? 'False' : 'True' }] },
});

t.test('the status reads long lists in pages, and counts all of them', async (t) => {
  const lists = {
    '/api/v1/pods': Array.from({ length: 600 }, (_, n) => podOf(n)),
    '/api/v1/nodes': [{ metadata: { name: 'n1' }, status: { allocatable: { pods: '600' } } }],
  };
  let longestPage = 0;
  const caller = {
    stream: () => Promise.reject(new Error('not ready')),
    async json({ path, query }) {
      const all = lists[path] ?? [];
      const from = Number(query.continue ?? 0);
      const to = from + Number(query.limit ?? all.length);
      const items = all.slice(from, to);
      longestPage = Math.max(longestPage, items.length);
      return { value: { items, metadata: { continue: to < all.length ? String(to) : '' } } };
    },
  };
  const components = [{ name: 'dns', state: 'running', restarts: 0, message: '' }];
  const plugins = { plugins: [{ name: 'policy' }] };
  const server = {
    store: { store: new MemoryStore(), problem: () => undefined },
    version: 'v1',
    components: () => components,
    plugins: () => plugins,
    isApiReady: () => false,
  };
  const statusFor = async (...groups: string[]) =>
    (await serverStatus(server, { ...caller, identity: { groups } }, {})).reply;
  const status = await statusFor();
  t.equal(longestPage, 250);
  t.match(status, { podsTotal: 600, podsReady: 599, unhealthyPods: [{ name: 'p599', reason: 'NotReady' }] });
  t.ok(status.nodes[0].problems.some(({ type }) => type === 'TooManyPods'));
  t.strictSame([status.components, status.plugins], [[], undefined], 'only an administrator sees these');
  t.has(await statusFor('system:masters'), { components, plugins });
  t.strictSame(status.failingChecks, [{ name: 'readyz', reason: 'not ready' }]);
  server.isApiReady = () => true;
  t.strictSame((await statusFor()).failingChecks, [], 'an API that is ready gets no request to /readyz');

  lists['/api/v1/nodes'][0].status.conditions = [
    { type: 'HeartbeatLost', status: 'True', reason: 'MachineUnreachable', message: 'late' },
    { type: 'Ready', status: 'True' },
  ];
  t.match(
    await statusFor(),
    { podsReady: 0, nodes: [{ ready: false, reason: 'late' }] },
    'a lost node has no ready pod',
  );
});
