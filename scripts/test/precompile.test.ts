import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { projectRoot } from '../lib/project-files.ts';
import { bundleFastCheck, bundleTap, precompile, writeBatch } from './precompile.ts';
import { withSourcePositions } from './source-positions.ts';
import { runTestProcess } from './test-process.ts';

t.test('compiled modules still know where their sources are', async (t) => {
  const root = join(
    t.testdir({
      'a project': {
        'package.json': '{ "type": "module" }',
        'main.ts': "import { facts } from './lib/facts.ts'; console.log(JSON.stringify(facts));",
        lib: {
          'data.json': '42',
          'facts.ts': `import data from './data.json' with { type: 'json' };
            type Facts = unknown[];
            export const facts: Facts = [data, import.meta.url, import.meta.dirname, new Error().stack];`,
        },
      },
    }),
    'a project',
  );
  const compiled = await precompile(root, ['main.ts'], join(root, 'out'));
  const output = execFileSync(process.execPath, ['--enable-source-maps', compiled('main.ts')], { encoding: 'utf8' });
  const [data, url, directory, stack] = JSON.parse(output);
  t.strictSame([data, url, directory], [42, pathToFileURL(join(root, 'lib/facts.ts')).href, join(root, 'lib')]);
  t.match(stack, /project\/lib\/facts\.ts:3:/);
});

t.test('with the bundled tap, failures count and name their place', async (t) => {
  const cwd = t.testdir({
    'a.test.mjs': `import t from 'tap';
      t.test('wrong', async (t) => t.equal(1, 2));
      t.test('throws', async () => { throw new Error('oops'); });
      t.match(import.meta.resolve('tap'), /fixtures/);`,
  });
  await bundleTap(projectRoot, cwd);
  const test = { command: [process.execPath, 'a.test.mjs'], cwd, env: process.env, timeoutMs: 100_000 };
  const { passed, failed, details } = await runTestProcess(test);
  t.strictSame([passed, failed], [1, 2]);
  t.match(details.join('\n'), /fileName: a\.test\.mjs\n +lineNumber: 2\n.*oops/s);
  t.notMatch(details.join('\n'), 'bundle.mjs');
});

t.test('in a batch, each file has its own hooks, and its failure hides no other file', async (t) => {
  const files = {
    'a.mjs': "import t from 'tap'; t.teardown(() => (globalThis.ended = true)); t.test('a', async (t) => t.fail());",
    'b.mjs': "throw new Error('cannot load');",
    'c.mjs': "import t from 'tap'; t.ok(globalThis.ended);",
  };
  const cwd = t.testdir(files);
  await bundleTap(projectRoot, cwd);
  const command = [process.execPath, writeBatch(cwd, Object.keys(files), (file) => join(cwd, file))];
  const { passed, failed, details } = await runTestProcess({ command, cwd, env: process.env, timeoutMs: 100_000 });
  t.strictSame([passed, failed], [1, 2]);
  t.match(details.join('\n'), /^not ok 1 - a\.mjs.*^not ok 2 - b\.mjs/ms);
});

t.test("a failure's positions are those of the source", async (t) => {
  const root = t.testdir({
    'package.json': '{ "type": "module" }',
    'main.ts': "type A = 1;\n\n\n\n\n\n\nconsole.log(new Error().stack, 'other.js:1:2');",
  });
  const compiled = await precompile(root, ['main.ts'], join(root, 'out'));
  const output = execFileSync(process.execPath, [compiled('main.ts')], { encoding: 'utf8' });
  t.match(withSourcePositions(output, root), /at main\.ts:8:13.*other\.js:1:2/s);
});

t.test('property tests get the seed of the run', async (t) => {
  const cwd = t.testdir({ 'a.mjs': "import * as fc from 'fast-check'; console.log(fc.readConfigureGlobal().seed);" });
  await bundleFastCheck(projectRoot, cwd);
  const env = { BALSA_TEST_SEED: '-7' };
  t.equal(execFileSync(process.execPath, ['a.mjs'], { cwd, env, encoding: 'utf8' }), '-7\n');
});
