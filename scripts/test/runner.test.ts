import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, readlinkSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { runTests } from './runner.ts';

const pass = "echo '# { total: 1, pass: 1 }'";

/** Runs shell scripts as jobs, one after another. A name that begins with `quick` is of that tier. */
async function run(t, scripts, more = (_jobs) => ({})) {
  const printed = t.capture(console, 'log');
  const jobs = Object.keys(scripts).map((name) => ({
    name,
    files: [name],
    tier: /^quick/.test(name) ? 'quick' : 'ci',
  }));
  const launch = ({ name }) => ({ command: ['sh', '-c', scripts[name]], env: process.env });
  const code = await runTests({ tier: 'ci', jobs, launch, seed: 1, cores: 1, ...more(jobs) });
  const output = printed.args().join('\n');
  const evidence = /(\S+)\/results.json/.exec(output)[1];
  t.teardown(() => rmSync(evidence, { recursive: true }));
  return { code, output, evidence };
}

t.test('a job has namespaces of its own, and nothing outlives it', async (t) => {
  const seen = join(t.testdir(), 'seen');
  const links = ['mnt', 'pid', 'net', 'cgroup'].map((kind) => `/proc/self/ns/${kind}`);
  const passes = [];
  const onPass = (result) => passes.push(result);
  await run(t, { a: `setsid sleep 4321 & (echo $TMPDIR; readlink ${links.join(' ')}) >${seen}; ${pass}` }, () => ({
    onPass,
  }));

  const [directory, ...namespaces] = readFileSync(seen, 'utf8').trim().split('\n');
  t.equal(new Set([...namespaces, ...links.map((link) => readlinkSync(link))]).size, 8);
  t.notOk(existsSync(directory));
  t.equal(spawnSync('pgrep', ['-xf', 'sleep 4321']).status, 1);
  t.ok(passes[0].cpuSeconds > 0);
});

t.test("a failure keeps its nodes' logs, and stays a failure when it passes alone", async (t) => {
  const once = join(t.testdir(), 'once');
  const flaky = `echo last words >$BALSA_TEST_LOGS/n1-balsad.log; mkdir ${once} || ${pass}`;
  const { code, output, evidence } = await run(t, { flaky, broken: 'exit 3', good: pass });
  t.equal(code, 1);
  t.match(
    output,
    /== summary.*last words.*flaky passes alone.*exit code 3.*broken fails alone too.*\n1 passed, 2 failed$/s,
  );
  t.equal(readFileSync(join(evidence, 'flaky/n1-balsad.log'), 'utf8'), 'last words\n');
  t.notOk(existsSync(join(evidence, 'good')));
});

t.test('CI ends with the quick tests if one of them fails', async (t) => {
  const { output } = await run(t, { slow: pass, quick1: 'false', quick2: pass });
  t.match(output, /1 jobs did not start, as npm test failed\n1 passed, 1 failed$/);
});

t.test('only a job that has passed is recorded, and one that was not run is listed', async (t) => {
  const passed = [];
  const more = () => ({ onPass: ({ name }) => passed.push(name), notRun: ['not run: rig crio'] });
  const { output } = await run(t, { bad: 'false', good: pass }, more);
  t.strictSame(passed, ['good']);
  t.match(output, /== summary.*not run: rig crio.*\n1 passed, 1 failed$/s);
});

t.test('a required job comes first, and one that no longer fits the time is listed as not run', async (t) => {
  const costOf = ({ name }) => ({ cpuSeconds: 1000, seconds: name === 'short' ? 1 : 1000 });
  const more = (jobs) => ({ costOf, timeLimit: { seconds: 1001, required: [jobs[2]] } });
  const { code, output } = await run(t, { long: pass, short: pass, year: `sleep 1.1; ${pass}` }, more);
  t.equal(code, 0);
  t.match(output, /ok +year.*ok +short.*== summary\nnot run: long does not fit.*\n2 passed, 0 failed$/s);
});

t.test('a job that takes far longer than its cost is stopped, and does not count as passed', async (t) => {
  const costOf = () => ({ cpuSeconds: 0, seconds: 1 });
  const more = (jobs) => ({ costOf, timeLimit: { seconds: 1000, stopAtSeconds: 1, required: [jobs[0]] } });
  const { output } = await run(t, { year: `sleep 2; ${pass}`, long: `sleep 200; ${pass}` }, more);
  t.match(output, /ok +year.*== summary\nnot run: long was stopped.*\n1 passed, 0 failed$/s);
});
