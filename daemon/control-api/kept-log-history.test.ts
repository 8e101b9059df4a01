import t from 'tap';
import { confirmedByHistory } from './kept-log-history.ts';

const namespace = { metadata: { creationTimestamp: '2027-01-02T00:00:00Z' } };
const pod = (uid, nodeName, creationTimestamp = '2027-01-02T01:00:00Z') => ({
  object: {
    metadata: {
      ...{ uid, creationTimestamp, labels: { app: 'db' } },
      ownerReferences: [{ kind: 'StatefulSet', name: 'db', controller: true }],
    },
    spec: { nodeName, initContainers: [{ name: 'init' }], containers: [{ name: 'main' }] },
  },
});
const history = {
  previous: pod('of-earlier-tenant', 'a', '2027-01-01T00:00:00Z'),
  changes: [{}, pod('on-a', undefined), pod('on-a', 'a'), {}, pod('on-b', 'b'), {}],
};
const log = {
  pod: 'db-0',
  podUid: 'on-a',
  container: 'main',
  node: 'a',
  finishedAt: '2027-01-02T02:00:00.000Z',
  text: 'true',
};

function confirm(...changes) {
  return confirmedByHistory(
    changes.map((change) => ({ ...log, ...change })),
    namespace,
    async (name) => ({ 'db-0': history, other: { changes: [] } })[name],
  );
}

t.test("a log gets its labels and controller from the pod's history", async (t) => {
  t.strictSame(await confirm({ labels: { app: 'web' }, controller: 'Job/other' }), [
    { ...log, labels: { app: 'db' }, controller: 'StatefulSet/db' },
  ]);
});

t.test('a node has one log for each container that it has run, and no other', async (t) => {
  for (const forged of [
    { podUid: 'on-b' },
    { podUid: 'of-earlier-tenant' },
    { podUid: 'never' },
    { pod: 'other' },
    { pod: '..' },
    { pod: '' },
    { container: 'other' },
    { finishedAt: 'tomorrow' },
  ])
    t.strictSame(await confirm(forged), [], JSON.stringify(forged));

  const logs = await confirm({}, { text: 'again' }, { container: 'init', text: 'init' });
  t.strictSame(
    logs.map(({ text }) => text),
    ['true', 'init'],
  );
});
