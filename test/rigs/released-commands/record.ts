// npm run record:commands [-- <version>...]: runs the script against each release on a node of that release, and writes its recording.
// With --new-lines, it keeps the recorded results, and stops after the last line that has none.
import { parseArgs } from 'node:util';
import { lastAnswer } from '../../../daemon/lib/testing/eventually.ts';
import { createTestNodesOf, requireRoot, type TestNode } from '../../harness/test-node.ts';
import { programsOf, releases } from '../../stacks/release.ts';
import { type Facts, factsOf } from './facts.ts';
import { flagsOf } from './flags.ts';
import { type Recording, readRecording, writeRecording } from './recordings.ts';
import { script } from './script.ts';
import { shellOn } from './shell.ts';

async function record(node: TestNode, kept: Facts): Promise<Recording> {
  const flags = flagsOf(node.programs);
  await node.start(300_000);
  const shell = shellOn(node);
  const results: Facts = {};
  const lines = script.filter(({ command }) => /balsactl \S+/.exec(command)![0] in flags);
  for (const line of lines.slice(0, lines.findLastIndex(({ command }) => !(command in kept)) + 1)) {
    const result = await lastAnswer(
      () => shell(line.command),
      ({ code, stdout }) => !line.isQuery || code === 2 || (code === 0 && !/^(\[\])?\s*$/.test(stdout)),
    );
    console.log(`exit ${result.code}: ${line.command}${result.code === 0 ? '' : `\n${result.stderr}`}`);
    results[line.command] = factsOf(line, result);
  }
  return {
    results: Object.fromEntries(lines.map(({ command }) => [command, kept[command] ?? results[command]!])),
    flags,
  };
}

const { values, positionals } = parseArgs({ options: { 'new-lines': { type: 'boolean' } }, allowPositionals: true });
requireRoot();
const known = releases.map(({ version }) => version);
for (const version of positionals.length > 0 ? positionals : known) {
  const release = releases.find((one) => one.version === version);
  if (release === undefined) throw new Error(`test/stacks/release.ts has ${known.join(', ')}, but not ${version}`);
  console.log(`== ${version}`);
  const teardowns: (() => Promise<void>)[] = [];
  const [node] = createTestNodesOf({ teardown: (handler) => teardowns.push(handler) }, programsOf(release), 1);
  try {
    writeRecording(version, await record(node!, values['new-lines'] ? readRecording(version).results : {}));
  } finally {
    for (const teardown of teardowns) await teardown();
  }
}
