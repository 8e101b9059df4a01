// Runs the quick start and the tutorial as written, and compares each command's output with what the page shows.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync } from 'node:fs';
import { dirname } from 'node:path';
import t, { type Test } from 'tap';
import { eventuallySucceeds, slowness } from '../../../daemon/lib/testing/eventually.ts';
import { type CodeBlock, pages, root, scriptOf } from '../../docs/pages.ts';
import { runCommand } from '../../harness/commands.ts';
import { Switch } from '../../harness/namespace.ts';
import { onOwnHost } from '../../harness/own-host.ts';
import { onTerminal } from '../../harness/terminal.ts';
import { eventually, kubectls } from '../../harness/test-node.ts';

const timeout = 300_000 * slowness;
const blocksOf = (page: string) => pages.find(({ path }) => path === `docs/guide/${page}`)!.blocks;

/** The commands that change nothing, and that a reader repeats until the cluster has caught up. */
const repeatable = /^(curl|balsactl (status|why|volume backups))\b/;

/** Masks what differs between runs: the suffixes of pods, backup IDs, the node's name in a table, and numbers that vary. */
const masked = (text: string): string =>
  text
    .replace(/\bweb-\w+-\w+/g, '<pod>')
    .replace(/\b[0-9a-f]{8}\b/g, '<backup>')
    .replace(/(?<=Instant +)\S+/g, '<node>')
    .replace(/\d+(\.\d+){3}|\d{4}-\S+Z|\b\d+s\b|(?<=--to )\d+|[\d.]+ K?i?B/g, '<number>')
    .replace(/ +/g, ' ')
    .replace(/ $/gm, '');

/** Returns a pattern for the whole output, in which a line `...` stands for any number of lines. */
function patternOf(shown: readonly string[]): RegExp {
  const literal = (line: string) => RegExp.escape(masked(line));
  return RegExp(`^${shown.map((line) => (line === '...' ? '(.*\n)*' : `${literal(line)}\n`)).join('')}$`);
}

if (onOwnHost(t, import.meta.url, 2 * timeout)) {
  const machine = new Switch('balsa-sw', '10.77.0').plug('balsa-tutorial');
  const env = { ...process.env, PATH: `${process.env['PATH']}:${dirname(kubectls[0]!.program)}`, no_proxy: '*' };

  /** The commands so far that have changed the terminal's variables or directory. Each new shell repeats them. */
  const terminal: string[] = [];
  async function run(script: string, answer?: string): Promise<string> {
    const whole = ['exec 2>&1', ...terminal, script].join('\n');
    const command = machine.enter(['bash', '-ec', whole]);
    const options = { cwd: root, env, timeout, input: answer };
    const { code, stdout } = await runCommand(...(answer ? onTerminal(...command) : command), options);
    // `why` exits with 1 when it finds a fault.
    assert.equal(code, script.startsWith('balsactl why') ? 1 : 0, `${script}\n${stdout}`);
    terminal.push(...(script.match(/^(export|cd) .*/gm) ?? []));
    return stdout;
  }

  async function follow(t: Test, blocks: readonly CodeBlock[]): Promise<void> {
    for (const block of blocks) {
      // The test has no network, and its set-up has installed the package.
      if (block.text === 'apt-get install -y restic rsync') continue;
      if (block.language !== 'console') {
        await run(scriptOf(block));
        continue;
      }

      for (const example of block.text.split(/^\$ /m).slice(1)) {
        const [command = '', ...shown] = example.trimEnd().split('\n');
        const check = async () => assert.match(masked(await run(command)), patternOf(shown));
        await (repeatable.test(command) ? eventuallySucceeds(command, check) : check());
        t.pass(command);
      }
    }
  }

  const [start, ...quickStart] = blocksOf('quick-start.md');
  const cleanUp = quickStart.pop();
  // As the leader of a process group, so that Ctrl-C can reach all that the first terminal runs.
  const daemon = spawn(...machine.enter(['bash', '-c', start!.text]), { cwd: root, env, detached: true });
  const ended = once(daemon, 'close');
  let printed = '';
  for (const stream of [daemon.stdout, daemon.stderr]) stream.on('data', (chunk: Buffer) => (printed += chunk));

  await t.test('the quick start', { timeout }, async (t) => {
    await eventually('the node starts', () => printed.includes('is Ready') || daemon.exitCode !== null, timeout);
    assert.match(printed, /is Ready/);
    await follow(t, quickStart);
  });

  await t.test('the tutorial', { timeout }, (t) => follow(t, blocksOf('tutorial.md')));

  await t.test("the quick start's clean-up", { timeout }, async (t) => {
    process.kill(-daemon.pid!, 'SIGINT');
    await ended;
    // The tutorial's directory is gone, so the new shell starts in the checkout.
    terminal.length = 0;
    t.match(await run(scriptOf(cleanUp!), 'y\n'), 'Go on? [y/N]');
    t.same(existsSync('/var/lib/balsa') ? readdirSync('/var/lib/balsa') : [], []);
  });
}
