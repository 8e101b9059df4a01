// The image's first layer: what the archive expects of a host, from Debian's packages. No package script runs, so any architecture works.
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { type Architecture, installedAt, suite } from '../archive/contents.ts';
import { projectRoot, run } from '../archive/run.ts';
import { unpackPackages } from '../lib/debian.ts';

const packages = [
  ...['base-files', 'netbase', 'ca-certificates', 'openssl', 'tini'],
  ...['dash', 'coreutils', 'findutils', 'grep', 'sed', 'util-linux', 'mount', 'tar', 'gzip'],
];

/** Patterns of tar. Each package's copyright file stays. */
const leftOut = ['./.debs', 'gconv', 'usr/share/locale', 'usr/share/man', 'usr/share/info', 'changelog*', 'NEWS*'];

const texts: Readonly<Record<string, string>> = {
  'etc/passwd': 'root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/nonexistent:/usr/sbin/nologin\n',
  'etc/group': 'root:x:0:\nnogroup:x:65534:\n',
  'etc/nsswitch.conf': 'hosts: files dns\n',
};

const links: Readonly<Record<string, string>> = {
  // The archive is the second layer as it is, and unpacks to /balsa.
  [installedAt]: '/balsa',
  'usr/local/bin/balsad': `${installedAt}/bin/balsad`,
  'usr/local/bin/balsactl': `${installedAt}/bin/balsactl`,
  'etc/mtab': '../proc/self/mounts',
  'var/run': '/run',
};

const directories = ['.run', 'run', 'var/lib/balsa'];
const scripts = ['entrypoint', 'balsa-ready', 'balsa-upgrade'];

/** Writes the files that Debian's package scripts would, and ours, into `stage`. */
async function stageOwnFiles(debian: string, stage: string): Promise<void> {
  const place = (path: string): string => {
    mkdirSync(dirname(join(stage, path)), { recursive: true });
    return join(stage, path);
  };
  for (const path of directories) mkdirSync(place(path), { recursive: true });
  for (const [path, text] of Object.entries(texts)) writeFileSync(place(path), text);
  for (const [path, target] of Object.entries(links)) symlinkSync(target, place(path));
  for (const name of scripts) copyFileSync(join(projectRoot, 'deploy/container', name), place(`usr/local/bin/${name}`));
  const cas = join(debian, 'usr/share/ca-certificates/mozilla');
  for (const name of readdirSync(cas).sort())
    appendFileSync(place('etc/ssl/certs/ca-certificates.crt'), readFileSync(join(cas, name)));
  // The packages' metadata is recorded for vulnerability scanners.
  for (const name of readdirSync(join(debian, '.debs')).sort()) {
    if (!name.endsWith('.deb')) continue;
    const control = await run('dpkg-deb', ['--field', join(debian, '.debs', name)]);
    appendFileSync(place('var/lib/dpkg/status'), `${control}Status: install ok installed\n\n`);
  }
}

/** Builds the layer in the empty directory `scratch`, and returns its path. The same packages give the same bytes. */
export async function buildBaseLayer({ name }: Architecture, scratch: string): Promise<string> {
  const debian = unpackPackages({ suite, architecture: name, packages, withDependencies: true });
  const [stage, layer] = [join(scratch, 'stage'), join(scratch, 'base.tar.gz')];
  await run('cp', ['-a', debian, stage]);
  await run('rm', ['-rf', join(stage, 'var/run')]);
  await stageOwnFiles(debian, stage);
  const fixed = ['--sort=name', '--owner=0', '--group=0', '--numeric-owner', '--mtime=@0', '--mode=a+rX,ug-s'];
  const excluded = leftOut.map((pattern) => `--exclude=${pattern}`);
  await run('tar', [...fixed, ...excluded, '--use-compress-program=gzip -n', '-cf', layer, '-C', stage, '.']);
  return layer;
}
