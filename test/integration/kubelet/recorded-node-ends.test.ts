import t from 'tap';
import { spawnTest } from '../../harness/child-test.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { expectedOn, reasonFor } from '../../rigs/differential/node/ends/known-differences.ts';
import { runEnds } from '../../rigs/differential/node/ends/run.ts';
import { nodePlans } from '../../rigs/differential/node/ends/ways.ts';
import { differences } from '../../rigs/differential/node/recording.ts';

// The ways to end a pod of test/rigs/differential/node/ends, against what a real kubelet did when they were last recorded.
requireRoot();
process.env['BALSA_LAB_SLOWNESS'] ??= '3';
const timeout = 850_000;
const node = process.env['BALSA_ENDS_NODE'];
/** Time for what must not happen to show. */
const steadyMs = 1500;

if (node === undefined) {
  // Each node has a process and a network of its own.
  t.setTimeout(timeout);
  t.jobs = Object.keys(nodePlans).length;
  for (const name of Object.keys(nodePlans)) {
    const command = [process.execPath, ...process.execArgv, import.meta.filename];
    spawnTest(t, name, command, { env: { BALSA_ENDS_NODE: name }, timeout });
  }
} else if (inPrivateNetwork(t, import.meta.url))
  await t.test('pods end as they do upstream', async (t) => {
    t.setTimeout(timeout);
    const expected = expectedOn(node);
    const unknown = (title, seen) => differences(seen, expected.get(title)).filter((line) => !reasonFor(title, line));
    const isFinal = (title, seen, ms) => ms >= steadyMs && unknown(title, seen).length === 0;
    const seen = await runEnds(node, { side: 'balsa', timeoutMs: 180_000, isFinal });
    for (const [title, observation] of seen) t.same(unknown(title, observation), [], title);
  });
