// The arm64 archive under qemu-user, which runs programs but no containers.
import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import t from 'tap';
import { installOnHost } from '../../scripts/lib/debian.ts';
import { MachineSite } from '../harness/sites/machine-site.ts';
import { eventually, requireRoot } from '../harness/test-node.ts';
import { buildArchive } from './build-archive.ts';

const timeout = 30 * 60_000;
t.setTimeout(2 * timeout);
requireRoot();
installOnHost(['qemu-user-static']);

const site = new MachineSite(t, '10.79.2');
const directory = site.share;
const network = site.plug('arm');

const archive = await buildArchive('arm64', directory);
t.comment(`${basename(archive)}: ${statSync(archive).size} bytes`);
const current = join(directory, 'opt/balsa/current');
mkdirSync(current, { recursive: true });
execFileSync('tar', ['-xzf', archive, '--strip-components=1', '-C', current]);

/** The command line that runs one of the archive's programs, with the archive at /opt/balsa. */
function emulated(program: string, ...args: string[]): [string, string[]] {
  const script = 'mount --bind "$0/opt" /opt; cd "$0"; exec qemu-aarch64-static "$@"';
  const command = [`/opt/balsa/current/${program}`, ...args];
  return network.enter(['unshare', '--mount', 'sh', '-ec', script, directory, ...command]);
}

async function output(program: string, ...args: string[]): Promise<string> {
  const { stdout, stderr } = await promisify(execFile)(...emulated(program, ...args));
  return stdout + stderr;
}

const isArm64 = (elf: Buffer): boolean => elf.readUInt16LE(18) === 183;

await t.test('all machine code is for arm64', { timeout }, async (t) => {
  const elves = readdirSync(current, { recursive: true, encoding: 'utf8' })
    .filter((name) => statSync(join(current, name)).isFile())
    .map((name) => ({ name, head: Buffer.from(readFileSync(join(current, name)).subarray(0, 20)) }))
    .filter(({ head }) => head.toString('latin1', 0, 4) === '\x7fELF');
  t.ok(elves.some(({ name }) => name === 'app/native/store.node'));
  t.same(
    elves.filter(({ head }) => !isArm64(head)),
    [],
  );

  for (const [image, program] of [
    ['pause', 'pause'],
    ['demo', 'bin/busybox'],
  ] as const) {
    const member = (name: string) =>
      execFileSync('tar', ['-xOf', join(current, `app/images/${image}.tar`), name], { maxBuffer: 1 << 26 });
    const blob = ({ digest }: { digest: string }) => member(`blobs/${digest.replace(':', '/')}`);
    const [entry] = JSON.parse(`${member('index.json')}`).manifests;
    const { config, layers } = JSON.parse(`${blob(entry)}`);
    t.same([entry.platform.architecture, JSON.parse(`${blob(config)}`).architecture], ['arm64', 'arm64'], image);
    t.ok(isArm64(execFileSync('tar', ['-xO', program], { input: blob(layers[0]), maxBuffer: 1 << 26 })), program);
  }
});

await t.test("each program starts with the archive's loader and libraries", { timeout }, async (t) => {
  const programs = [
    ['libexec/node', ['-p', 'process.arch + process.version'], /^arm64v26\./],
    ['bin/containerd', ['--version'], /^containerd /],
    ['bin/containerd-shim-runc-v2', ['-v'], /Version/],
    ['bin/ctr', ['--version'], /^ctr /],
    ['bin/runc', ['--version'], /^runc version/],
    ['bin/haproxy', ['-v'], /^HAProxy version/],
    ['bin/drbdsetup-84', ['help', 'connect'], /--shared-secret/],
    ['fallback/ip', ['-V'], /iproute2/],
    ...readdirSync(join(current, 'cni')).map((name) => [`cni/${name}`, [], /CNI protocol versions/] as const),
  ] as const;
  for (const [program, args, expected] of programs) t.match(await output(program, ...args), expected, program);
});

await t.test('a server takes writes, and has them after a stop and after a kill', { timeout }, async (t) => {
  const app = '/opt/balsa/current/app';
  const balsactl = (...args: string[]) =>
    output('libexec/node', `${app}/balsactl.js`, '--kubeconfig', 'data/admin.kubeconfig', ...args);
  async function start(): Promise<(signal: NodeJS.Signals) => Promise<number | null>> {
    const options = ['--role', 'server', '--node-name', 'arm', '--data-dir', 'data', '--run-dir', 'run'];
    const server = spawn(...emulated('libexec/node', `${app}/balsad.js`, ...options), {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const ended = once(server, 'exit');
    let log = '';
    for (const stream of [server.stdout, server.stderr]) stream.on('data', (chunk) => (log += chunk));
    const answers = async () => (server.exitCode ?? server.signalCode) !== null || balsactl('get', 'namespace/default');
    if ((await eventually('the server answers', answers, timeout / 3)) === true)
      throw new Error(`balsad ended: ${log}`);
    return async (signal) => {
      server.kill(signal);
      return (await ended)[0];
    };
  }
  const written: string[] = [];
  async function write(name: string): Promise<void> {
    const value = `${name} ${'größer '.repeat(10_000)}`;
    const object = {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name, labels: { test: 'arm' } },
      data: { value },
    };
    writeFileSync(join(directory, 'object.json'), JSON.stringify(object));
    await balsactl('apply', '-f', 'object.json');
    written.push(value);
  }
  const stored = async (): Promise<string[]> =>
    JSON.parse(await balsactl('get', 'configmaps', '-l', 'test=arm', '-o', 'json')).items.map(
      (item: { data: { value: string } }) => item.data.value,
    );

  let stop = await start();
  await write('a');
  t.equal(await stop('SIGTERM'), 0);
  stop = await start();
  await write('b');
  await stop('SIGKILL');
  stop = await start();
  await write('c');
  t.same(await stored(), written);
  t.equal(await stop('SIGTERM'), 0);
});
