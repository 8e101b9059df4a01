import { type Scope, withCleanUp } from '../../../bench/common/clean-up.ts';
import { enterOwnHost } from '../../../harness/own-host.ts';
import { programsIn } from '../../../harness/test-node.ts';
import { optionsOf, seedsOf } from '../../program.ts';
import { Random } from '../../simulation/random.ts';
import { Move } from '../move.ts';
import { SourceCluster } from '../source/cluster.ts';
import { writeWithDirectory } from '../source/credentials.ts';
import { manifestsDir } from '../source/layout.ts';
import { preparePrograms } from '../source/programs.ts';
import { editDefaults, listDefaults, nameOf } from './edit.ts';
import { leavesOf } from './facts.ts';
import { judge, recordSource } from './judge.ts';

const options = optionsOf('migration-edits');
await preparePrograms();
await enterOwnHost(import.meta.url);

/** Returns the faults. */
async function runSeed(scope: Scope, seed: number): Promise<string[]> {
  const source = new SourceCluster(scope, { agent: false });
  scope.teardown(() => source.uninstall());
  const move = new Move(scope, source, 'same', programsIn(options.dist, 'node'));
  const { client } = source;
  await source.start();
  const defaults = await listDefaults(client);
  const edits = await editDefaults({ client, manifestsDir, random: new Random(seed) }, defaults, options.edits);
  const expected = await recordSource(client, edits);
  const { findings } = await move.checkAndExport();
  await move.stopSource();
  await move.startTarget();
  const { code, stdout, stderr } = await move.import(undefined, '--output=json');
  if (stdout === '') return [`the import has failed: ${stderr}`];
  const said = leavesOf([findings, JSON.parse(stdout), stderr]).flatMap(([, text]) => `${text}`.split('\n'));
  const { summary, lines, silent } = await judge(move.client, expected, said);
  writeWithDirectory(
    `${options.out}/edits-${seed}.txt`,
    [...lines, JSON.stringify(findings, null, 2), stderr, stdout].join('\n'),
  );
  console.log(`seed ${seed}: ${summary}`);
  // Else a report that lists every object would pass.
  const falseAlarms = [...new Set(said)].filter((line) => {
    const name = /^([A-Z]\w+ \S+?)(: |$)/.exec(line)?.[1];
    return name !== undefined && !edits.map(nameOf).includes(name);
  });
  return [
    ...silent,
    ...falseAlarms.map((line) => `named, but not edited: ${line}`),
    ...(code === 0 ? [] : [`the import exits with ${code}`]),
  ];
}

const counts = { passed: 0, failed: 0 };
for (const seed of seedsOf(options)) {
  const faults = await withCleanUp((scope) => runSeed(scope, seed));
  for (const fault of faults) console.log(`seed ${seed}: ${fault}`);
  counts[faults.length > 0 ? 'failed' : 'passed']++;
}
console.log(`${counts.passed} passed, ${counts.failed} failed`);
if (counts.failed > 0) process.exitCode = 1;
