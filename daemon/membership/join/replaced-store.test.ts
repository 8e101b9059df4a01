import { cpSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { configFromArguments } from '../../config/config.ts';
import { createLogger } from '../../lib/logger.ts';
import { addSuccessors, readSuccessors, signSuccessor } from '../../pki/ca-successors.ts';
import { loadOrCreatePki } from '../../pki/pki.ts';
import { RemovedNodes } from '../../pki/removed-nodes.ts';
import { createClusterKeys, writeCas } from '../../pki/rotation.ts';
import { formerServerRecords } from '../../snapshots/former-servers.ts';
import { phases } from '../../transport/tls/rotation-step.ts';
import { startJoinServer } from './join-server.ts';
import { startMembershipCheck } from './membership-check.ts';

const logger = createLogger('test', 'silent');
const root = t.testdir();
const [oldId, newId] = [7n, 8n];

/** A server's PKI: that of `origin` or a new one, after so many rotations. */
async function serverOf(name: string, origin?, rotations = 0) {
  const dataDir = join(root, name);
  const config = configFromArguments(['--data-dir', dataDir, '--node-name', 'n1', '--node-ip', '10.9.8.1']);
  const directory = join(dataDir, 'pki');
  if (origin !== undefined) cpSync(origin.directory, directory, { recursive: true });
  for (let done = 0; done < rotations; done++) {
    const { cas } = await createClusterKeys();
    for (const phase of phases) await writeCas(directory, phase, cas);
  }
  return { config, directory, pki: await loadOrCreatePki(config) };
}

/** Returns the reason for which `asking` ends after one membership check with `asked`, whose store has replaced `formerId`. */
async function check(asking, asked, clusterId = oldId, formerId = oldId): Promise<string | undefined> {
  const records = formerServerRecords([], [String(formerId)]);
  const range = async ({ key }) => ({ count: records.filter((record) => record.key.equals(key)).length });
  const server = await startJoinServer({
    ...asked,
    listen: { host: '127.0.0.1', port: 0 },
    client: new FakeClient(),
    removedNodes: new RemovedNodes(join(root, 'removed-nodes.json'), logger),
    store: { clusterId: newId, store: { range } },
    logger,
  });
  let reason: string | undefined;
  const membership = startMembershipCheck({
    pair: asking.pki.leaves.kubelet,
    ca: () => asking.pki.cas.ca.cert,
    servers: async () => [`https://127.0.0.1:${server.port}`],
    clusterId,
    onRemoved: (why) => {
      reason = why;
    },
    logger,
  });
  await membership.checked;
  await membership.stop();
  await server.stop();
  return reason;
}

const old = await serverOf('old');
const rotated = await serverOf('rotated', old, 5);

t.test('a server that a reset left out ends, however often the CAs were rotated since', async (t) => {
  t.equal(await check(old, rotated), 'the cluster was reset or restored on n1');
  t.equal(await check(old, rotated, 9n), undefined, 'but not one of a store that was not replaced');
  t.equal(await check(old, rotated, newId), undefined, 'nor one that has only missed the rotations');
});

t.test('no other CA ends a server', async (t) => {
  const other = await serverOf('other');
  t.equal(await check(old, other), undefined, 'without successors');
  addSuccessors(other.directory, `${readSuccessors(rotated.directory)}{"from":\nnull\n`);
  t.equal(await check(old, other), undefined, "with a copy of the cluster's, and damaged lines");
  const first = JSON.parse(readSuccessors(rotated.directory).split('\n')[0]);
  const own = JSON.parse(signSuccessor(other.pki.cas.ca.key, other.pki.cas.ca.cert));
  addSuccessors(
    other.directory,
    `${JSON.stringify({ ...first, to: own.to })}\n${JSON.stringify({ ...own, from: first.from })}`,
  );
  t.equal(await check(old, other), undefined, 'with wrong signatures');
});

t.test('a retired CA ends only the stores that a restore of its snapshot has replaced', async (t) => {
  const restored = await serverOf('restored', old);
  addSuccessors(restored.directory, readSuccessors(rotated.directory));
  t.equal(await check(rotated, restored), undefined);
  addSuccessors(restored.directory, signSuccessor(rotated.pki.cas.ca.key, old.pki.cas.ca.key, [String(oldId)]));
  t.match(await check(rotated, restored, oldId, 1n), 'restored', 'also without a record in the store');
  t.equal(await check(rotated, restored, 9n, 9n), undefined);
});
