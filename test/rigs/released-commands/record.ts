import { lastAnswer } from '../../../daemon/lib/testing/eventually.ts';
import { withCleanUp } from '../../bench/common/clean-up.ts';
import { createTestNodesOf, type TestNode } from '../../harness/test-node.ts';
import { previousRelease, programsOf } from '../../stacks/release.ts';
import { optionsOf } from '../program.ts';
import { type Facts, factsOf } from './facts.ts';
import { flagsOf } from './flags.ts';
import { type Recording, readRecording, writeRecording } from './recording.ts';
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

const options = optionsOf('released-commands');
await withCleanUp(async (scope) => {
  const [node] = createTestNodesOf(scope, programsOf(previousRelease), 1);
  writeRecording(await record(node!, options['new-lines'] ? readRecording().results : {}));
});
