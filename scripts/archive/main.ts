// npm run archive [-- --arch arm64] [-- --out <directory>] [-- --no-build]: builds balsa-<version>-linux-<architecture>.tar.gz,
// its .sha256 and install.sh in dist/. docs/guide/installation.md describes them.
import { copyFileSync, existsSync, mkdirSync, mkdtempDisposableSync, renameSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { version } from '../../daemon/lib/version.ts';
import { installOnHost } from '../lib/debian.ts';
import { sha256OfFile } from '../lib/sha256.ts';
import { buildAddons, buildDnsResponder } from './addons.ts';
import { addApplication } from './application.ts';
import { type Architecture, architectureNamed, architectures } from './contents.ts';
import type { DebianFiles } from './debian-files.ts';
import { shippedPackages } from './debian-versions.ts';
import { addHelm } from './helm.ts';
import { addLicences } from './licences.ts';
import { type MakerBuild, readMakerBuilds } from './maker-builds.ts';
import { type BundledNode, chooseNode } from './node.ts';
import { addPrograms } from './programs.ts';
import { addRclone } from './rclone.ts';
import { projectRoot, run } from './run.ts';
import { reportUntested } from './untested.ts';

const say = (message: string): void => void process.stderr.write(`balsa: ${message}\n`);

const isForeign = (architecture: Architecture): boolean => architecture.node !== process.arch;

async function addImages(debian: DebianFiles, architecture: Architecture, out: string): Promise<void> {
  const emulator = isForeign(architecture) ? ['--emulator', `qemu-${architecture.triplet.split('-')[0]}-static`] : [];
  const args = ['--architecture', architecture.name, '--busybox', debian.use('usr/bin/busybox'), '--out', out];
  await run(process.execPath, ['scripts/build-images.mjs', ...args, ...emulator], {
    CC: `${architecture.triplet}-gcc`,
  });
}

/** Seconds since 1970 that every file is dated with, so that the same input gives the same bytes. */
async function sourceDate(): Promise<string> {
  const given = process.env['SOURCE_DATE_EPOCH'];
  if (given !== undefined) return given;
  return existsSync(join(projectRoot, '.git')) ? (await run('git', ['log', '-1', '--format=%ct'])).trim() : '0';
}

/** Packs `balsa` in `parent`. gzip is the one compression that every host can unpack. */
async function pack(parent: string, archive: string): Promise<void> {
  const draft = `${archive}.part`;
  const fixed = [
    '--sort=name',
    '--owner=0',
    '--group=0',
    '--numeric-owner',
    '--mode=go-w,a+rX',
    `--mtime=@${await sourceDate()}`,
  ];
  await run('tar', [...fixed, '--use-compress-program=pigz -n', '-cf', draft, '-C', parent, 'balsa']);
  const sum = sha256OfFile(draft);
  renameSync(draft, archive);
  writeFileSync(`${archive}.sha256`, `${sum}  ${basename(archive)}\n`);
}

async function buildArchive(
  architecture: Architecture,
  node: BundledNode,
  makerBuilds: readonly MakerBuild[],
  out: string,
): Promise<string> {
  const cross = [`g++-${architecture.triplet.replace('_', '-')}`, 'qemu-user-static'];
  installOnHost(['ccache', 'patchelf', 'pigz', ...(isForeign(architecture) ? cross : ['g++'])]);
  const debian = shippedPackages(architecture.name);
  reportUntested(debian, node, makerBuilds, architecture.name);
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'balsa-archive-'));
  const scratch = temporary.path;
  const stage = join(scratch, 'balsa');
  addApplication(stage);
  say(`compiling the addons for ${architecture.name}`);
  const addons = await buildAddons(architecture, node, debian.root, scratch, join(stage, 'app/native'));
  const responder = await buildDnsResponder(architecture, scratch, join(stage, 'app/native'));
  say('collecting programs, libraries and licences');
  await addPrograms(debian, architecture, { node, addons, executables: [responder], makerBuilds }, stage);
  const replaced = makerBuilds.map(({ program }) => program);
  if (!replaced.includes('helm')) addHelm(architecture, stage);
  if (!replaced.includes('rclone')) addRclone(architecture, stage);
  await addImages(debian, architecture, join(stage, 'app/images'));
  await addLicences(debian, node, makerBuilds, stage);
  writeFileSync(join(stage, 'RELEASE'), `version=${version}\narchitecture=${architecture.name}\n`);
  mkdirSync(out, { recursive: true });
  const archive = join(out, `balsa-${version}-linux-${architecture.name}.tar.gz`);
  await pack(scratch, archive);
  copyFileSync(join(projectRoot, 'deploy/install.sh'), join(out, 'install.sh'));
  return archive;
}

try {
  const { values } = parseArgs({
    options: {
      arch: { type: 'string', default: architectures.find((row) => !isForeign(row))?.name ?? process.arch },
      out: { type: 'string', default: join(projectRoot, 'dist') },
      'no-build': { type: 'boolean', default: false },
    },
  });
  const architecture = architectureNamed(values.arch);
  // A Node.js that cannot be bundled stops the build before anything is fetched or compiled.
  const makerBuilds = readMakerBuilds(architecture);
  const node = chooseNode(architecture, makerBuilds);

  if (!values['no-build']) await run(process.execPath, ['scripts/build.mjs']);
  console.log(await buildArchive(architecture, node, makerBuilds, resolve(values.out)));
} catch (error) {
  say((error as Error).message);
  process.exitCode = 1;
}
