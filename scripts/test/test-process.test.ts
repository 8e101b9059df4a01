import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { projectRoot } from '../lib/project-files.ts';
import { removeFixtures } from './fixtures.ts';
import { runTestProcess } from './test-process.ts';

const run = (code: string, options = {}) =>
  runTestProcess({
    command: [process.execPath, '--input-type=module', '--eval', code],
    cwd: projectRoot,
    env: process.env,
    timeoutMs: 100_000,
    ...options,
  });

t.test('assertions are counted, and the failed ones shown with their diff', async (t) => {
  const { passed, failed, details } = await run(`
    import t from 'tap';
    t.test('outer', async (t) => { t.pass('first'); t.equal('ours', 'theirs', 'second'); t.pass('third'); });`);
  t.strictSame([passed, failed], [2, 1]);
  t.match(details.join('\n'), /not ok 2 - second\n.*-theirs\n +\+ours\n/s);
  t.notMatch(details.join('\n'), /ok \d - (first|third)/);
});

t.test('a process that ends badly has failed, whatever it counted', async (t) => {
  const passing = "console.log('# { total: 3, pass: 3 }');";
  t.strictSame(await run(passing), { passed: 3, failed: 0, details: [] });
  t.match(await run(`${passing} process.exitCode = 7`), { failed: 1, details: [/exit code 7/] });
  t.match(await run(''), { failed: 1, details: [/no result/] });
});

t.test('a process that hangs is killed after the timeout that it has set', async (t) => {
  const hanging = 'process.send({ setTimeout: 1 }); setInterval(() => {}, 1000)';
  t.match(await run(hanging, { timeoutMs: 0, graceMs: 1 }), { failed: 1, details: [/after its timeout/] });
});

t.test("a test's directory outlives its teardown, and goes when the process has ended", async (t) => {
  const cwd = t.testdir({
    'a.test.mjs': `
      import { writeFileSync } from 'node:fs';
      import t from 'tap';
      t.testdir();
      t.test('a server', async (t) => {
        const directory = t.testdir();
        t.teardown(() => writeFileSync(directory + '/last-words', ''));
        t.pass();
      });`,
    '.tap': { fixtures: { '.-b.test.mjs-running': {} } },
  });
  const outcome = await run('', { command: [process.execPath, 'a.test.mjs'], cwd });
  await removeFixtures(cwd, 'a.test.mjs');
  t.strictSame(outcome, { passed: 1, failed: 0, details: [] });
  t.strictSame(readdirSync(join(cwd, '.tap/fixtures')), ['.-b.test.mjs-running']);
});
