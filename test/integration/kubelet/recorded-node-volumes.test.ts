import t from 'tap';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { differences, readObservations } from '../../rigs/differential/node/recording.ts';
import { expected, reasonFor } from '../../rigs/differential/node/volumes/known-differences.ts';
import { recording, runSteps } from '../../rigs/differential/node/volumes/run.ts';

// The steps of test/rigs/differential/node/volumes, against what a real kubelet did when they were last recorded.
requireRoot();
process.env['BALSA_LAB_SLOWNESS'] ??= '3';

if (inPrivateNetwork(t, import.meta.url))
  await t.test('volumes over the life of their pods', async (t) => {
    t.setTimeout(850_000);
    const recorded = expected(readObservations(recording));
    const unknown = (title, seen) => differences(seen, recorded.get(title)).filter((line) => !reasonFor(title, line));
    const isFinal = (title, seen) => unknown(title, seen).length === 0;
    await runSteps({ side: 'balsa', timeoutMs: 180_000, isFinal }, (title, seen) =>
      t.same(unknown(title, seen), [], title),
    );
  });
