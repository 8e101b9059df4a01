import { execFile } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import t from 'tap';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { projectRoot } from '../../../scripts/lib/project-files.ts';
import { nodeOptions } from '../../../scripts/node-options.mjs';
import { createTestNodesOf, requireRoot } from '../../harness/test-node.ts';
import { freshClone } from './fresh-clone.ts';
import { checkRealCluster, checkSimulatedClusters, createProject } from './test-cluster-guide.ts';
import { deployAndFetch, greeting } from './web-deployment.ts';

/** Balsa installed by npm: packed from this built checkout, and from a clone in which nothing was built. */
requireRoot();
t.setTimeout(1_800_000);
t.jobs = 1;

const directory = temporaryDirectory(t);
chmodSync(directory, 0o755);
const clone = join(directory, 'clone');
freshClone(clone);

// As in a user's shell: nothing of the npm that runs these tests, nor this checkout's paths for the compiler cache.
for (const name of Object.keys(process.env))
  if (/^(npm_(?!config_)|NODE_OPTIONS|CCACHE_BASEDIR)|^npm_config_(local_)?prefix$/.test(name))
    delete process.env[name];
process.env['PATH'] = process.env['PATH']?.replaceAll('/usr/lib/ccache:', '');

const run = (program: string, args: string[], options = {}) =>
  promisify(execFile)(program, args, { cwd: directory, encoding: 'utf8', ...options });

const tarball = join(directory, (await run('npm', ['pack', '--silent', projectRoot])).stdout.trim());
const ways = { tarball: ['--ignore-scripts', tarball], git: [`git+file://${clone}`] };

const script = "import('balsa/testing').then((balsa) => balsa.startCluster()).then((cluster) => cluster.stop())";
const startCluster = (cwd: string) => run(process.execPath, ['-e', script], { cwd });
const megabytes = async (path: string) => Number.parseInt((await run('du', ['-s', '-BMB', path])).stdout, 10);

await t.test('a project installs the packed package from its lock file, and builds nothing', async (t) => {
  const cwd = join(directory, 'dependent');
  mkdirSync(cwd);
  writeFileSync(join(cwd, 'package.json'), '{ "type": "module" }');
  await run('npm', ['install', '--prefer-offline', '--package-lock-only', '--save-dev', tarball], { cwd });
  // Not --prefer-offline: `npm ci` reads another cached list of versions, which may lack one that the lock file names.
  await run('npm', ['ci'], { cwd, env: { ...process.env, CC: 'false', CXX: 'false' } });
  t.equal((await startCluster(cwd)).stderr, '');
  t.ok(existsSync(join(cwd, 'node_modules/balsa/proto/balsa/control/v1/control.proto')), 'as the manual says');
  const size = await megabytes(cwd);
  t.ok(size < 80, `${size} MB`);
  const caches = readdirSync(join(cwd, 'node_modules/balsa/dist')).filter((name) => name.endsWith('.cache'));
  t.same(caches, ['test-cluster.cache'], 'one code cache, whichever versions of Node have run in the checkout');

  copyFileSync(join(projectRoot, 'examples/plugins/website.ts'), join(cwd, 'website.ts'));
  const flags = ['--noEmit', '--strict', '--module', 'nodenext', '--types', 'node', 'website.ts'];
  const checked = await run(join(projectRoot, 'node_modules/.bin/tsc'), flags, { cwd }).catch((failure) => failure);
  t.equal(checked.stdout, '', 'the types of balsa/sdk are complete');
});

for (const [name, source] of Object.entries(ways))
  await t.test(`npm install -g from ${name} runs a Deployment`, async (t) => {
    const prefix = join(directory, name);
    await run('npm', ['install', '-g', '--prefer-offline', '--prefix', prefix, ...source]);
    const [balsad, balsactl] = [join(prefix, 'bin/balsad'), join(prefix, 'bin/balsactl')];

    const [installed, project] = [join(prefix, 'lib/node_modules/balsa'), join(prefix, 'project')];
    createProject(project, installed);
    if (name === 'git') {
      const asNobody = ['--reuid=65534', '--regid=65534', '--clear-groups', process.execPath, balsactl, '--version'];
      await t.rejects(run('setpriv', asNobody), /not built yet.* once, as root: node \S+setup\.mjs/);
      const both = await Promise.all([project, project].map(startCluster));
      t.equal(both.filter(({ stderr }) => stderr.includes('building')).length, 1, 'of two first tests, one builds');
      t.notOk(existsSync(join(installed, 'build')), 'without a compiler');
      t.ok((await megabytes(installed)) < 80, 'the build tools are gone');
      await t.test('the guide to test clusters', (t) => checkSimulatedClusters(t, project, join(prefix, 'bin')));
    }

    // A node's namespace has no way to the registry.
    const [node] = createTestNodesOf(t, { balsad: [balsad], balsactl: [balsactl] }, 1);
    await node!.start(800_000);
    t.match(await deployAndFetch(node!), greeting);
    t.match((await node!.balsactl('status')).stdout, new RegExp(`^${node!.name} +Ready `, 'm'));
    t.match(readFileSync(`/proc/${node!.pid}/cmdline`, 'utf8'), nodeOptions.join('\0'));
    t.notOk(existsSync(join(installed, 'binding.gyp')), 'npm finds nothing to compile');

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
