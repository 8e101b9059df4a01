import { execFile } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import t from 'tap';
import { nodeOptions } from '../../../scripts/node-options.mjs';
import { createTestNodesOf, requireRoot } from '../../harness/test-node.ts';
import { freshClone } from './fresh-clone.ts';
import { checkRealCluster, checkSimulatedClusters, createProject } from './test-cluster-guide.ts';
import { deployAndFetch, greeting } from './web-deployment.ts';

/** Balsa installed by npm, from a clone in which nothing was built. */
requireRoot();
t.setTimeout(1_800_000);
t.jobs = 1;

const directory = mkdtempSync(join(tmpdir(), 'balsa-npm-'));
chmodSync(directory, 0o755);
t.teardown(() => rmSync(directory, { recursive: true, force: true }));
const clone = join(directory, 'clone');
freshClone(clone);

// As in a user's shell: nothing of the npm that runs these tests, nor this checkout's paths for the compiler cache.
for (const name of Object.keys(process.env))
  if (/^(npm_(?!config_)|NODE_OPTIONS|CCACHE_BASEDIR)|^npm_config_(local_)?prefix$/.test(name))
    delete process.env[name];
process.env['PATH'] = process.env['PATH']?.replaceAll('/usr/lib/ccache:', '');

const run = (program: string, args: string[], options = {}) =>
  promisify(execFile)(program, args, { cwd: directory, encoding: 'utf8', ...options });

const ways = {
  async tarball(): Promise<string[]> {
    const { stdout } = await run('npm', ['pack', '--silent', clone]);
    return ['--ignore-scripts', join(directory, stdout.trim())];
  },
  git: async (): Promise<string[]> => [`git+file://${clone}`],
};

for (const [name, source] of Object.entries(ways))
  await t.test(`npm install -g from ${name} runs a Deployment`, async (t) => {
    const prefix = join(directory, name);
    await run('npm', ['install', '-g', '--prefer-offline', '--prefix', prefix, ...(await source())]);
    const [balsad, balsactl] = [join(prefix, 'bin/balsad'), join(prefix, 'bin/balsactl')];

    const asNobody = ['--reuid=65534', '--regid=65534', '--clear-groups', process.execPath, balsactl, '--version'];
    await t.rejects(run('setpriv', asNobody), /not built yet.* once, as root: node \S+setup\.mjs/);

    const [installed, project] = [join(prefix, 'lib/node_modules/balsa'), join(prefix, 'project')];
    if (name === 'tarball') {
      createProject(project, installed);
      const script = "import('balsa/testing').then((balsa) => balsa.startCluster()).then((cluster) => cluster.stop())";
      const both = await Promise.all([1, 2].map(() => run(process.execPath, ['-e', script], { cwd: project })));
      t.equal(both.filter(({ stderr }) => stderr.includes('building')).length, 1, 'of two first tests, one builds');
      t.notOk(existsSync(join(installed, 'build')), 'without a compiler');
      await t.test('the guide to test clusters', (t) => checkSimulatedClusters(t, project, join(prefix, 'bin')));
    }

    const [node] = createTestNodesOf(t, { balsad: [balsad], balsactl: [balsactl] }, 1);
    await node!.start(800_000);
    t.match(await deployAndFetch(node!), greeting);
    t.match((await node!.balsactl('status')).stdout, new RegExp(`^${node!.name} +Ready `, 'm'));
    t.match(readFileSync(`/proc/${node!.pid}/cmdline`, 'utf8'), nodeOptions.join('\0'));

    await node!.stop();
    const before = readFileSync(node!.log, 'utf8').length;
    await node!.start();
    t.notMatch(readFileSync(node!.log, 'utf8').slice(before), /balsa: building/, 'the second start builds nothing');
    if (name === 'tarball')
      await t.test('balsactl dev up --real, beside that node', async (t) => {
        await checkRealCluster(t, project, join(prefix, 'bin'), join(installed, 'dist/images/demo.tar'));
        t.match(await deployAndFetch(node!), greeting);
      });
  });

await t.test('a host without apt is told what it lacks', async (t) => {
  const bin = join(directory, 'few-programs');
  mkdirSync(bin);
  symlinkSync('/bin/sh', join(bin, 'sh'));
  // The compiler finds no headers, and PATH has next to nothing.
  const env = { PATH: bin, CXX: '/usr/bin/g++', CXXFLAGS: '-nostdinc' };
  const failure = await run(process.execPath, [join(clone, 'scripts/setup.mjs'), 'build'], { env }).catch((e) => e);
  t.equal(failure.code, 1);
  t.match(failure.stderr, /- the program make\n/);
  t.match(failure.stderr, /- RocksDB .*\(rocksdb\/db\.h\)\n/);
  t.notMatch(failure.stderr, /compiler \(/, 'the compiler is accepted where CXX says it is');
});
