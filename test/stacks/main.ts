// npm run test:stacks [-- <name>...]: runs tests with other programs than this host's, and on other systems.
import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import '../../scripts/compiler-cache.mjs';
import { projectRoot } from '../../scripts/lib/project-files.ts';
import { setup } from '../../scripts/setup.mjs';
import { runTests } from '../../scripts/test/runner.ts';
import type { Run } from '../../scripts/test/suites.ts';
import { nodeDirectory } from './programs.ts';

type Stack = Pick<Run, 'path' | 'files' | 'stack'>;

const testsIn = (directory: string, pattern: RegExp): string[] =>
  readdirSync(join(projectRoot, directory), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.test.ts') && pattern.test(basename(name)))
    .map((name) => join(directory, name));

const largeWrites = 'test/integration/api/large-writes.test.ts';
const nodeTests = [
  largeWrites,
  ...testsIn('test/integration', /^(tour|store-|replicated-store|kubelet|restart|registry|host-containerd|ingress)/),
];

// The addons are built once: Node-API makes them fit every Node.
const stacks: Record<string, Stack> = {
  'node-22': { path: () => [nodeDirectory(22)], files: nodeTests },
  'node-24-containerd-2': { stack: 'shipped', files: nodeTests },
  // Each of these makes its own systems.
  ...Object.fromEntries(
    testsIn('test/stacks', /./).map((file) => [/([^/]+)\.test\.ts$/.exec(file)![1], { files: [file] }]),
  ),
};
// `short` runs only when it is named.
const known: Record<string, Stack> = { ...stacks, short: { files: [largeWrites], stack: 'shipped' } };
const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(stacks);
const unknown = names.filter((name) => !Object.hasOwn(known, name));
if (unknown.length > 0) {
  console.error(`unknown stack ${unknown.join(', ')}; there are: ${Object.keys(known).join(', ')}`);
  process.exit(2);
}
setup(['build', 'run', 'test']);
process.exitCode = await runTests(names.map((name) => ({ stack: 'host', ...known[name]!, name })));
