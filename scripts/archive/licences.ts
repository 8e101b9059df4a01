import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from './contents.ts';
import type { DebianFiles } from './debian-files.ts';
import { projectRoot } from './run.ts';

interface NpmPackage {
  readonly name: string;
  readonly version: string;
  readonly license?: string;
}

/** The directories of the npm packages that the bundles' source maps name, and of the one that is compiled into the addons. */
function bundledPackages(): readonly string[] {
  const dist = join(projectRoot, 'dist');
  const directories = readdirSync(dist)
    .filter((name) => name.endsWith('.js.map'))
    .flatMap((name) => (JSON.parse(readFileSync(join(dist, name), 'utf8')) as { sources: string[] }).sources)
    .flatMap((source) => /node_modules\/(?:.*\/node_modules\/)?(?:@[^/]+\/)?[^/]+/.exec(source)?.[0] ?? [])
    .filter((directory) => existsSync(join(projectRoot, directory, 'package.json')));
  return [...new Set([...directories, 'node_modules/node-addon-api'])].sort().map((path) => join(projectRoot, path));
}

function addNpmLicences(out: string): readonly string[] {
  return bundledPackages().map((directory) => {
    const { name, version, license } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as NpmPackage;
    const texts = readdirSync(directory).filter((file) => /^(licen[cs]e|copying|notice)/i.test(file));
    // Where a package has no text, its package.json names the licence and the authors.
    for (const file of texts.length > 0 ? texts : ['package.json'])
      cpSync(join(directory, file), join(out, 'npm', `${name}@${version}`, file), { recursive: true });
    return `${name} ${version}${license === undefined ? '' : `, ${license}`}`;
  });
}

async function addDebianLicences(debian: DebianFiles, out: string): Promise<readonly string[]> {
  const packages = await debian.usedPackages();
  cpSync(join(debian.root, 'usr/share/common-licenses'), join(out, 'common-licenses'), {
    recursive: true,
    verbatimSymlinks: true,
  });
  return packages.flatMap(({ name, version, source, builtUsing }) => {
    debian.copy(`usr/share/doc/${name}/copyright`, join(out, 'debian', name));
    return [`${name} ${version}, source ${source}`, ...builtUsing.map((part) => `  built using ${part}`)];
  });
}

/** Writes `licences/` with the licence of all that is in the archive, and a list of it with versions. Call it last. */
export async function addLicences(debian: DebianFiles, stage: string): Promise<void> {
  const out = join(stage, 'licences');
  cpSync(join(projectRoot, 'LICENSE'), join(out, 'balsa'));
  const lines = [
    'Balsa: see the file balsa.',
    '',
    `From Debian ${suite}: see debian/<package>. common-licenses/ has the texts that those files refer to.`,
    'Debian publishes the source of each under the name and version below (apt-get source <source>=<version>).',
    'Changed here: the loader and library path of each program, and the path of built-in modules in libnode.',
    '',
    ...(await addDebianLicences(debian, out)),
    '',
    'From npm, bundled into app/: see npm/<package>.',
    '',
    ...addNpmLicences(out),
  ];
  writeFileSync(join(out, 'README'), `${lines.join('\n')}\n`);
}
