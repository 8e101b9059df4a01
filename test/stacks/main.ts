// npm run test:stacks [-- <name>...]: runs tests with other programs than this host's, and on other systems.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { setup } from '../../scripts/setup.mjs';
import { nodeDirectory, unstableDirectory } from './programs.ts';

interface Stack {
  /** Directories that go before PATH. */
  path(): readonly string[];
  readonly files: readonly string[];
}

const root = fileURLToPath(new URL('../..', import.meta.url));
const testsIn = (directory: string, pattern: RegExp): string[] =>
  readdirSync(join(root, directory))
    .filter((name) => name.endsWith('.test.ts') && pattern.test(name))
    .map((name) => join(directory, name));

const largeWrites = 'test/integration/large-writes.test.ts';
const nodeTests = [
  largeWrites,
  ...testsIn('test/integration', /^(tour|store-|replicated-store|kubelet|restart|registry|host-containerd|ingress)/),
];

const stacks: Record<string, Stack> = {
  'node-22': { path: () => [nodeDirectory(22)], files: nodeTests },
  'node-24-containerd-2': { path: () => [nodeDirectory(24), unstableDirectory()], files: nodeTests },
  // Each of these makes its own systems.
  ...Object.fromEntries(
    testsIn('test/stacks', /./).map((file) => [/([^/]+)\.test\.ts$/.exec(file)![1], { path: () => [], files: [file] }]),
  ),
};
/** Only when named. CI runs it, and `upgrade`. */
const short: Stack = { path: () => [nodeDirectory(24)], files: [largeWrites] };

async function run(name: string, { path, files }: Stack): Promise<{ passed: number; failed: number }> {
  console.log(`== ${name}`);
  // The addons are built once: Node-API makes them fit every Node.
  const env = { ...process.env, PATH: [...path(), process.env['PATH']].join(delimiter), BALSA_SKIP_SETUP: '1' };
  const child = spawn('node', ['scripts/test.mjs', ...files], { cwd: root, env, stdio: ['ignore', 'pipe', 'inherit'] });
  const closed = once(child, 'close');
  let counts = { passed: 0, failed: 1 };
  for await (const line of createInterface({ input: child.stdout })) {
    const [, passed, failed] = /^(\d+) passed, (\d+) failed$/.exec(line) ?? [];
    if (passed === undefined) console.log(line);
    else counts = { passed: Number(passed), failed: Number(failed) };
  }
  const [code] = await closed;
  return code === 0 ? counts : { ...counts, failed: Math.max(counts.failed, 1) };
}

const known: Record<string, Stack> = { ...stacks, short };
const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(stacks);
const unknown = names.filter((name) => !Object.hasOwn(known, name));
if (unknown.length > 0) {
  console.error(`unknown stack ${unknown.join(', ')}; there are: ${Object.keys(known).join(', ')}`);
  process.exit(2);
}
setup(['build', 'run', 'test']);
const total = { passed: 0, failed: 0 };
for (const name of names) {
  const { passed, failed } = await run(name, known[name]!);
  total.passed += passed;
  total.failed += failed;
}
console.log(`${total.passed} passed, ${total.failed} failed`);
process.exit(total.failed === 0 ? 0 : 1);
