import t from 'tap';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { readCases } from '../../rigs/differential/node/cases.ts';
import { reasonFor } from '../../rigs/differential/node/known-differences.ts';
import { differences, ownStack, readObservations } from '../../rigs/differential/node/recording.ts';
import { runCases } from '../../rigs/differential/node/run.ts';

// The pods of test/rigs/differential/node, against what a real kubelet did with them when they were last recorded.
requireRoot();
process.env['BALSA_LAB_SLOWNESS'] ??= '3';

if (inPrivateNetwork(t, import.meta.url)) {
  const own = readObservations(ownStack());
  const all = readCases();
  const isRecorded = all.every(({ name }) => own.has(`${name} started`));
  const recorded = isRecorded ? own : readObservations('node-containerd-1.6-cgroup1');
  // On another containerd or cgroup version, only the requests for pods that need no feature of the runtime must be the same.
  const cases = all.filter(({ dependsOnRuntime }) => isRecorded || !dependsOnRuntime);
  const isCompared = (line) => isRecorded || /^(sandbox|create|calls|never)(?!.*(unified|[sS]wap|hugepage))/.test(line);
  const unknown = (title, seen) =>
    differences(seen, recorded.get(title)).filter((line) => isCompared(line) && !reasonFor(title, line));

  await t.test(isRecorded ? ownStack() : `CRI requests only: ${ownStack()} is not recorded`, async (t) => {
    t.setTimeout(850_000);
    const isFinal = (title, seen) => unknown(title, seen).length === 0;
    const seen = await runCases({ side: 'balsa', cases, timeoutMs: 180_000, isFinal });
    for (const [title, observation] of seen) t.same(unknown(title, observation), [], title);
  });
}
