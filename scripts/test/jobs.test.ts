import t from 'tap';
import { projectFiles } from '../lib/project-files.ts';
import { inBatches, selectJobs } from './jobs.ts';
import { paths } from './tiers.ts';

const files = projectFiles();
const tests = files.filter((file) => file.endsWith('.test.ts'));
const jobsOf = (tier, ...words) => selectJobs({ tier, words }, files);
const filesOf = (jobs) => jobs.flatMap((job) => job.files).sort();

t.test('the full run has every test file, and the rigs', async (t) => {
  t.strictSame([...new Set(filesOf(jobsOf('full')))], tests);
  t.ok(jobsOf('full', 'storage').some(({ rig }) => rig?.[0] === 'volumes'));
  t.match(jobsOf('full', 'rig chaos --servers=5'), { length: 1, 0: { rig: ['chaos', '--servers=5'] } });
});

t.test('every entry of the lists names a test', async (t) => {
  const isStale = (beginning) => !tests.some((file) => file.startsWith(beginning));
  t.strictSame(Object.values(paths).flat().filter(isStale), []);
});

t.test("npm test has one test with real nodes, and needs only the host's programs", async (t) => {
  const others = jobsOf('quick').filter((job) => !job.isUnit || job.stack !== 'host');
  t.match(others, { length: 1, 0: { name: 'test/integration/installation/tour.test.ts', stack: 'host' } });
});

t.test('CI has no job with a network, and takes a new test file without being told', async (t) => {
  t.strictSame(filesOf(jobsOf('ci').filter((job) => job.isOnline)), []);
  t.strictSame(filesOf(selectJobs({ tier: 'ci', words: [] }, ['test/new/a.test.ts'])), ['test/new/a.test.ts']);
});

t.test('batches lose no file', async (t) => {
  const jobs = jobsOf('ci');
  t.strictSame(filesOf(inBatches(jobs)), filesOf(jobs));
  t.ok(inBatches(jobs).length < jobs.length / 2);
});

t.test('words select subjects, folders and files, and never nothing', async (t) => {
  const upgrade = 'test/stacks/upgrade.test.ts';
  t.strictSame(filesOf(jobsOf('ci', upgrade, upgrade)), [upgrade]);
  t.match(filesOf(jobsOf('ci', 'store')).join(), /daemon\/raft\/.*test\/integration\/store\//);
  t.notMatch(filesOf(jobsOf('ci', 'daemon/api')).join(), /apimachinery/);
  t.throws(() => jobsOf('ci', 'kubelet', 'unti'), /no test is about unti/);
  t.throws(() => jobsOf('ci', 'stacks'), /only the full run has it: npm run test:full -- stacks/);
});
