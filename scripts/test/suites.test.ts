import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import { projectFiles } from '../lib/project-files.ts';
import { schedule } from './schedule.ts';
import { needsAllPrograms, planRuns, stackOf } from './suites.ts';

const files = projectFiles();
const filesOf = (...wanted: string[]) =>
  planRuns(wanted, files).flatMap((run) => (run.name === 'host-stack' ? [] : run.files));

t.test('CI runs every test file once, but those of other systems', async (t) => {
  t.strictSame(
    [...filesOf(), ...filesOf('slow', 'ci-stacks')].sort(),
    files.filter((file) => file.endsWith('.test.ts') && !/^test\/stacks\/(?!(releases|upgrade)\.)/.test(file)),
  );
});

t.test('npm test has the tour and the short simulation, and needs few programs', async (t) => {
  t.strictSame(
    filesOf().filter((file) => /^test\/(?!bench\/|docs\/|e2e\/|fields\/)/.test(file)),
    ['test/simulation/short.test.ts', 'test/integration/installation/tour.test.ts'],
  );
  t.notOk(planRuns([], files).some(needsAllPrograms));
  t.ok(planRuns(['test/integration/store/etcdctl.test.ts'], files).some(needsAllPrograms));
});

t.test('suites and files can be named together', async (t) => {
  const [tour, own] = ['test/integration/installation/tour.test.ts', 'scripts/test/suites.test.ts'];
  t.strictSame(filesOf('tour', tour, own), [tour, own]);
  t.strictSame(
    filesOf('integration').sort(),
    files.filter((file) => /^test\/integration\/.*\.test\.ts$/.test(file)),
  );
});

t.test("CI's integration tests run on the shipped stack, and npm test on the host's", async (t) => {
  const shipped = (...args: string[]) =>
    planRuns(args, files).flatMap((run) => run.files.filter((file) => stackOf(run, file) === 'shipped'));
  const inCi = shipped('slow', 'ci-stacks');
  t.strictSame(
    filesOf('integration').filter((file) => !inCi.includes(file) && !file.includes('/installation/')),
    [
      'test/integration/network/proxy-ipvs.test.ts',
      'test/integration/kubelet/host-containerd.test.ts',
      'test/integration/kubelet/power-cuts.test.ts',
    ],
  );
  t.strictSame([shipped(), shipped('host-stack'), shipped('--stack=host', 'integration')], [[], [], []]);
  t.strictSame(shipped('--stack=shipped', 'tour'), filesOf('tour'));
  t.throws(() => shipped('--stack=new'), /either --stack=host or --stack=shipped/);
});

t.test('nothing is left out silently', async (t) => {
  t.throws(() => planRuns([], [...files, 'test/new/a.test.ts']), /in no suite: test\/new\/a\.test\.ts/);
  t.throws(() => planRuns(['unti'], files), /no such file or suite: unti; the suites are .*unit, /);
});

t.test('only suites that are meant to run together do', async (t) => {
  const together = async (...wanted: string[]) => {
    const running = new Set<string>();
    const seen = await schedule(planRuns(wanted, files), async ({ name, background }) => {
      if (background) return [];
      const names = [...running.add(name)];
      await setImmediate();
      running.delete(name);
      return names;
    });
    return seen.filter((names) => names.length > 1);
  };
  t.strictSame(await together('quick', 'slow', 'ci-stacks'), [
    ['unit', 'docs'],
    ['short-simulation', 'tour'],
    ['busy', 'slow-unit'],
    ['heavy-nodes', 'heavy-without-nodes'],
    ['clusters', 'npm-package'],
    ['upgrade', 'host-stack'],
  ]);
  t.strictSame(await together('busy', 'heavy-without-nodes', 'host-stack'), []);
});
