// deploy/install.sh with small stand-in archives, in a mount namespace with its own /opt. test/stacks/archive.test.ts has the real one.
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash, generateKeyPairSync } from 'node:crypto';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import t, { type Test } from 'tap';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { installOnHost } from '../../../scripts/lib/debian.ts';
import { projectRoot as root } from '../../../scripts/lib/project-files.ts';
import { writeSumsAndSignatures } from '../../../scripts/release/signing.ts';
import { requireRoot } from '../../harness/test-node.ts';

requireRoot();

interface Circumstances {
  readonly machine?: string;
  readonly kernel?: string;
  readonly glibc?: string;
  /** Shell commands that change the host first. */
  readonly before?: string;
  /** A command line that install.sh is run by. */
  readonly through?: string;
}

/** Records its arguments, and refuses one option. */
const balsactl = `#!/bin/sh
printf '[%s]' "$@" >>calls; echo >>calls
case "$*" in *--wrong*) exit 2 ;; esac
`;

function makeHost(t: Test) {
  const directory = temporaryDirectory(t);
  chmodSync(directory, 0o755);
  const at = (path: string): string => join(directory, path);
  const write = (path: string, content: string | Buffer): void => {
    mkdirSync(dirname(at(path)), { recursive: true });
    writeFileSync(at(path), content, { mode: 0o755 });
  };
  const sign = (name: string): string => {
    const sum = createHash('sha256')
      .update(readFileSync(at(name)))
      .digest('hex');
    write(`${name}.sha256`, `${sum}  ${name}\n`);
    return sum;
  };
  mkdirSync(at('opt'));
  copyFileSync(join(root, 'deploy/install.sh'), at('install.sh'));
  return {
    at,
    write,
    sign,
    archive(name: string, architecture = 'amd64'): string {
      write('balsa/RELEASE', `version=${name}\narchitecture=${architecture}\n`);
      write('balsa/bin/balsactl', balsactl);
      write('balsa/large', Buffer.alloc(2 << 20));
      execFileSync('tar', ['--sort=name', '-czf', name, 'balsa'], { cwd: directory });
      return sign(name);
    },
    /** Also returns what is in /opt afterwards. */
    install(args: readonly string[], circumstances: Circumstances = {}) {
      const {
        machine = 'x86_64',
        kernel = '4.18.0-553.el8',
        glibc = 'glibc 2.28',
        before = '',
        through = '',
      } = circumstances;
      write('path/uname', `#!/bin/sh\nif [ "$1" = -m ]; then echo ${machine}; else echo ${kernel}; fi\n`);
      write('path/getconf', glibc === '' ? '#!/bin/sh\nexit 1\n' : `#!/bin/sh\necho ${glibc}\n`);
      const script = `mount --bind opt /opt; mount -t tmpfs tmpfs /run; mkdir -p /run/systemd/system
        [ ! -d /usr/lib/balsa ] || mount -t tmpfs tmpfs /usr/lib/balsa
        ${before}
        code=0; ${through} sh install.sh "$@" || code=$?
        find /opt -mindepth 1 -printf '%P %l\\n' | sort; exit $code`;
      const { status, stdout, stderr } = spawnSync(
        'unshare',
        ['--mount', '--net', 'sh', '-ec', script, 'sh', ...args],
        {
          cwd: directory,
          env: { PATH: `${at('path')}:${process.env['PATH']}` },
          encoding: 'utf8',
        },
      );
      return { status, stderr, opt: stdout };
    },
    version: () => /version=(.*)/.exec(readFileSync(at('opt/balsa/current/RELEASE'), 'utf8'))?.[1],
  };
}

const asNobody = 'setpriv --reuid 65534 --regid 65534 --clear-groups';
/** Serves the directory on the namespace's own loopback for as long as install.sh runs. */
const served = {
  before: 'ip link set lo up',
  through: `unshare --pid --fork sh -c 'busybox httpd -p 127.0.0.1:80 && "$@"' sh`,
};

const refusals: readonly (readonly [string, readonly string[], Circumstances, RegExp])[] = [
  ['a user who is not root', ['good'], { through: asNobody }, /run it as root/],
  ['a host without systemd', ['good'], { before: 'rmdir /run/systemd/system' }, /systemd does not run this host/],
  ['an old glibc', ['good'], { glibc: 'glibc 2.17' }, /has glibc 2\.17: 2\.28 or newer/],
  ['an old glibc that sorts late as text', ['good'], { glibc: 'glibc 2.9' }, /2\.28 or newer/],
  ['another libc', ['good'], { glibc: '' }, /no glibc/],
  ['an old kernel', ['good'], { kernel: '3.10.0-1160.el7' }, /4\.18 or newer/],
  ['a machine that has no archive', ['good'], { machine: 'riscv64' }, /riscv64: there are archives for/],
  ['the archive of another architecture', ['good'], { machine: 'aarch64' }, /is for amd64.*archive for arm64/],
  ['a damaged archive', ['damaged'], {}, /has the SHA-256 \w{64}, not \w{64}/],
  ['a damaged download', ['http://127.0.0.1/damaged'], served, /has the SHA-256/],
  ['a URL with nothing behind it', ['http://127.0.0.1/absent'], served, /cannot download/],
  ['another sum than the one given', ['good', '--sha256', 'f'.repeat(64)], {}, /not f{64}/],
  ['a sum that is none', ['good', '--sha256=abc'], {}, /not 64 hexadecimal digits/],
  ['an empty sum', ['good', '--sha256', ''], {}, /needs the sum/],
  ['an archive without a sum', ['unsigned'], {}, /unsigned\.sha256 is missing.*--sha256/],
  ['a missing file', ['absent'], {}, /neither a file nor/],
  ['a file of another kind', ['text'], {}, /not an archive of Balsa/],
  ['no archive', ['--join', 'server'], {}, /^Usage/],
  ['another root', ['good', '--root', '/srv'], {}, /--root/],
  ['an option that balsactl refuses', ['good', '--wrong'], {}, /nothing was changed/],
];

t.test('refusals name the cause and change nothing', async (t) => {
  const host = makeHost(t);
  host.archive('good');
  host.archive('damaged');
  host.write('damaged', readFileSync(host.at('damaged')).subarray(0, 200));
  host.write('unsigned', readFileSync(host.at('good')));
  host.write('text', 'text');
  host.sign('text');
  const expectRefusals = (opt: string): void => {
    for (const [what, args, circumstances, message] of refusals) {
      const result = host.install(args, circumstances);
      t.match(result.stderr, message, what);
      t.same({ failed: result.status !== 0, opt: result.opt }, { failed: true, opt }, `${what}: nothing changes`);
    }
  };
  expectRefusals('');
  const installed = host.install(['good']);
  t.equal(installed.status, 0);
  expectRefusals(installed.opt);
});

t.test('an /opt that cannot hold it is told, and left empty', async (t) => {
  const host = makeHost(t);
  host.archive('good');
  for (const [option, message] of [
    ['size=1m', /cannot unpack/],
    ['noexec', /noexec/],
    ['ro', /must be writable/],
  ] as const) {
    const { status, stderr, opt } = host.install(['good'], { before: `mount -t tmpfs -o ${option} tmpfs /opt` });
    t.match(stderr, message);
    t.same({ status, opt }, { status: 1, opt: '' });
  }
});

t.test('/opt/balsa may be a link or a mount point', async (t) => {
  const host = makeHost(t);
  host.archive('good');
  for (const before of [
    'mkdir /opt/balsa; mount -t tmpfs tmpfs /opt/balsa',
    'mv /opt/balsa /opt/real; ln -s real /opt/balsa',
  ])
    t.match(host.install(['good'], { before }), { status: 0, stderr: /^$/, opt: /current release-/ });
});

t.test('with a key, only an archive that it signed is installed', async (t) => {
  const host = makeHost(t);
  const pairs = {
    ec: generateKeyPairSync('ec', { namedCurve: 'P-256' }),
    rsa: generateKeyPairSync('rsa', { modulusLength: 2048 }),
  };
  for (const [name, { publicKey, privateKey }] of Object.entries(pairs)) {
    host.write(`${name}.pub`, publicKey.export({ type: 'spki', format: 'pem' }));
    host.archive(name);
    writeSumsAndSignatures(host.at(''), [name], privateKey);
    rmSync(host.at(`${name}.sha256`));
  }
  for (const name of ['unsigned', 'altered', 'empty']) host.archive(name);
  host.write('altered.sig', readFileSync(host.at('ec.sig')));
  host.write('empty.sig', '');
  const key = '--public-key=ec.pub';
  for (const [args, message] of [
    [['rsa', key], /rsa is not signed by ec\.pub/],
    [['altered', key], /is not signed by/],
    [['empty', key], /is not signed by/],
    [['http://127.0.0.1/altered', key], /is not signed by/],
    [['unsigned', key], /unsigned\.sig is missing/],
    [['http://127.0.0.1/unsigned', key], /cannot download \S+\.sig/],
    [['ec', key, '--sha256', 'f'.repeat(64)], /not f{64}/],
    [['ec', '--public-key=absent'], /cannot read the file absent/],
    [['ec', '--public-key=ec.sig'], /not a public key/],
    [['unsigned', '--public-key', ''], /needs a file/],
    [['unsigned', '--public-key='], /needs a file/],
    [['unsigned', '--public-key'], /needs a file/],
  ] as const) {
    const { status, stderr, opt } = host.install(args, served);
    t.match(stderr, message, args.join(' '));
    t.same({ failed: status !== 0, opt }, { failed: true, opt: '' });
  }
  t.notOk(existsSync(host.at('calls')), 'nothing of a refused archive has run');
  t.match(host.install(['ec', key]), { status: 0, stderr: /ec is signed by ec\.pub/ });
  t.equal(host.install(['http://127.0.0.1/rsa', '--public-key', 'rsa.pub'], served).status, 0);
  t.equal(host.version(), 'rsa');
  t.notMatch(readFileSync(host.at('calls'), 'utf8'), /pub/);
});

t.test('one runs at a time', async (t) => {
  const host = makeHost(t);
  host.archive('good');
  const { status, stderr } = host.install(['good'], { before: 'mkdir /opt/balsa', through: 'flock /opt/balsa' });
  t.equal(status, 1);
  t.match(stderr, /another install\.sh runs/);
  t.notOk(existsSync(host.at('calls')));
});

t.test('options reach balsactl as they were given, and a second archive becomes the current one', async (t) => {
  const host = makeHost(t);
  const sum = host.archive('first one');
  rmSync(host.at('first one.sha256'));
  t.equal(
    host.install(['first one', '--join', 'a b', '--sha256', sum.toUpperCase(), '--token', '$(x) *', '']).status,
    0,
  );
  t.match(readFileSync(host.at('calls'), 'utf8'), /^\[install]\[--join]\[a b]\[--token]\[\$\(x\) \*]\[]\n$/m);
  t.equal(host.version(), 'first one');

  host.archive('second');
  t.equal(host.install(['http://127.0.0.1/second'], { ...served, kernel: '10.0.1', glibc: 'glibc 2.43' }).status, 0);
  t.equal(host.version(), 'second');
  t.same(
    readdirSync(host.at('opt/balsa')).filter((name) => !name.startsWith('release-')),
    ['current'],
  );
});

t.test('shellcheck passes the scripts', async (t) => {
  installOnHost(['shellcheck']);
  const launchers = readdirSync(join(root, 'deploy/archive')).map((name) => `deploy/archive/${name}`);
  const { status, stdout } = spawnSync('shellcheck', ['-x', 'deploy/install.sh', ...launchers], {
    cwd: root,
    encoding: 'utf8',
  });
  t.same({ status, stdout }, { status: 0, stdout: '' });
});
