import t from 'tap';
import { isFullRun, sampleInCi } from '../../harness/short-form.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { checks } from './matrix/checks.ts';
import { startNodesOnNetwork } from './matrix/cluster.ts';
import { networks } from './matrix/networks.ts';

/** The same checks on each network. BALSA_TEST_NETWORKS is a pattern for the rows' titles; without it, those of CI run. */
requireRoot();
const pattern = process.env['BALSA_TEST_NETWORKS'] ?? (isFullRun ? '.' : undefined);
const rows = networks
  .flatMap((network) => (['IPv4', 'dual-stack'] as const).map((stack) => ({ network, stack })))
  .map((row) => ({ ...row, title: `${row.network.name}, ${row.stack}` }))
  .filter(({ network, stack, title }) => (pattern ? RegExp(pattern).test(title) : network.inCi === stack));
if (rows.length === 0) throw new Error(`${pattern} matches none of: ${networks.map(({ name }) => name).join('; ')}`);

const timeout = 1_200_000;
t.setTimeout(rows.length * timeout);
for (const { network, stack, title } of sampleInCi(rows, 4)) {
  await t.test(title, { timeout }, async (t) => {
    const cluster = await startNodesOnNetwork(t, network, stack);
    for (const [name, check] of Object.entries(checks)) await t.resolves(check(cluster), name);
    if (network.afterwards) await t.resolves(network.afterwards(cluster), 'the checks of this row');
    if (!t.passing()) for (const node of cluster.nodes) t.comment(`${node.name}:\n${node.tail()}`);
  });
}
