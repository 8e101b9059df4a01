// Replays the recorded commands of the last release on this build. docs/internals/releasing.md says how to record them.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { lastAnswer } from '../../../daemon/lib/testing/eventually.ts';
import { builtPrograms, createTestNode, requireRoot } from '../../harness/test-node.ts';
import { factsOf, lostFacts } from '../../rigs/released-commands/facts.ts';
import { flagsOf, lostFlags } from '../../rigs/released-commands/flags.ts';
import { promisedFacts, recording } from '../../rigs/released-commands/promises.ts';
import { script } from '../../rigs/released-commands/script.ts';
import { shellOn } from '../../rigs/released-commands/shell.ts';

requireRoot();
t.setTimeout(1_800_000);
t.jobs = 1;

const node = createTestNode(t);

await t.test('the comparison finds a moved column, a changed type and a lost flag', async (t) => {
  const recorded = ['columns A | B', '.size number'];
  t.strictSame(lostFacts(recorded, ['columns A | C | B', '.size string']), recorded);
  t.strictSame(lostFlags({ a: ['-x', '-o=json'], 'a b': [] }, { a: ['-x=*', '-o=*'] }), ['a -x', 'a b']);
});

await t.test('every released command and flag exists, and every recorded line is in the script', async (t) => {
  t.strictSame(lostFlags(recording.flags, flagsOf(builtPrograms)), []);
  const dropped = Object.keys(recording.results).filter((line) => !script.some(({ command }) => command === line));
  t.strictSame(dropped, []);
});

await t.test('exit codes, columns and JSON fields are as released', async (t) => {
  // The node of the recording had a warning, so the fields of a node's warnings are promised too.
  const k3sConfig = join(node.directory, 'config.yaml');
  writeFileSync(k3sConfig, 'enable-pprof: true');
  node.configure(`--k3s-config=${k3sConfig}`);
  await node.start();
  const shell = shellOn(node);
  for (const line of script) {
    const { lost, result } = await lastAnswer(
      async () => {
        const result = await shell(line.command);
        return { result, lost: lostFacts(promisedFacts(line.command), factsOf(line, result)) };
      },
      ({ lost }) => !line.isQuery || lost.length === 0,
      120_000,
    );
    t.strictSame(lost, [], line.command, { result });
  }
});
