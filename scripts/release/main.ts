// npm run release [-- --key <private key>] [-- --arch <name>]... [-- --out <directory>]: builds every file of a release.
// docs/internals/releasing.md describes them.

import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { architectureNamed, architectures } from '../archive/contents.ts';
import { shippedPackages } from '../archive/debian-versions.ts';
import { readMakerBuilds } from '../archive/maker-builds.ts';
import { chooseNode } from '../archive/node.ts';
import { projectRoot, run, usersPath } from '../archive/run.ts';
import { reportUntested } from '../archive/untested.ts';
import { auditBundledPackages } from './audit.ts';
import { refuseEndedRuntimes } from './ended-runtimes.ts';
import { fetchSyft, writeSbom } from './sbom.ts';
import { readSigningKey, writeSumsAndSignatures } from './signing.ts';

const say = (message: string): void => void process.stderr.write(`balsa: ${message}\n`);

/** Builds the archives, the container images, the Debian package and the npm package in `out`. Returns their paths. */
async function buildPackages(architectureNames: Iterable<string>, out: string): Promise<string[]> {
  const files: string[] = [];
  const build = async (what: string, args: readonly string[]): Promise<string> => {
    say(`building the ${what}`);
    // Each npm script prints the path of its result last.
    const output = await run('npm', ['--loglevel=error', ...args]);
    const file = resolve(out, output.trim().split('\n').at(-1) ?? '');
    files.push(file);
    return file;
  };
  const script = (name: string): string[] => ['run', name, '--', '--no-build', '--out', out];
  for (const name of architectureNames) {
    const archive = await build(`${name} archive`, [...script('archive'), '--arch', name]);
    await build(`${name} container image`, ['run', 'image', '--', archive]);
  }
  await build('Debian package', script('package'));
  await build('npm package', ['pack', '--pack-destination', out]);
  return files;
}

async function release(): Promise<string> {
  const { values } = parseArgs({
    options: {
      key: { type: 'string' },
      'accept-advisory': { type: 'string', multiple: true, default: [] },
      arch: { type: 'string', multiple: true, default: architectures.map(({ name }) => name) },
      out: { type: 'string', default: join(projectRoot, 'dist/release') },
    },
  });
  const chosen = new Set(values.arch.map((name) => architectureNamed(name).name));
  const passphrase = process.env['BALSA_SIGNING_PASSPHRASE'];
  // Build tools do not inherit it.
  delete process.env['BALSA_SIGNING_PASSPHRASE'];
  const key = values.key === undefined ? undefined : readSigningKey(usersPath(values.key), passphrase);
  const out = usersPath(values.out);
  if (existsSync(out) && readdirSync(out).length > 0)
    throw new Error(`${out} is not empty: remove it, or name another directory with --out`);
  const changes = await run('git', ['status', '--porcelain']);
  if (changes !== '') throw new Error(`a release is built from a commit; commit or remove these:\n${changes}`);
  // A wrong checksum, an ended runtime or an unpatched Node.js stops the release before anything is built.
  for (const architecture of [...chosen].map(architectureNamed)) {
    const makerBuilds = readMakerBuilds(architecture);
    refuseEndedRuntimes(architecture, makerBuilds);
    const node = chooseNode(architecture, makerBuilds);
    reportUntested(shippedPackages(architecture.name), node, makerBuilds, architecture.name);
  }
  // The npm scripts below would take a relative path from the project's root.
  process.env['BALSA_MAKER_BUILDS'] &&= usersPath(process.env['BALSA_MAKER_BUILDS']);
  const syft = fetchSyft();
  say('building the programs');
  // In the locale of the user's other builds, because it is part of ccache's key.
  await run(process.execPath, ['scripts/setup.mjs', 'build', 'package'], { LC_ALL: process.env['LC_ALL'] });
  const audit = await auditBundledPackages(projectRoot, values['accept-advisory']);

  const draft = mkdtempSync(join(tmpdir(), 'balsa-release-'));
  try {
    const names = ['install.sh', 'compose.yaml'];
    for (const file of await buildPackages(chosen, draft)) {
      say(`writing the SBOM of ${basename(file)}`);
      names.push(basename(file), basename(await writeSbom(syft, file)));
    }
    writeSumsAndSignatures(draft, names, key);
    for (const name of readdirSync(draft)) cpSync(join(draft, name), join(out, name));
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  say(audit);
  if (key === undefined) say('the files are not signed: --key signs them');
  return out;
}

try {
  console.log(await release());
} catch (error) {
  say((error as Error).message);
  process.exitCode = 1;
}
