import { chmodSync, cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { nodeOptions } from '../node-options.mjs';
import { installedAt, iptablesNames } from './contents.ts';
import { projectRoot } from './run.ts';

/** Where the Debian package has the bundles; the archive has the same files in `app`. */
const packageDirectory = 'usr/lib/balsa/';
/** These are built for the archive's architecture instead. */
const machineCode = ['dist/native', 'dist/images'];

/** Scripts and configuration files, with the texts that differ in the archive. Each of those texts must be in the file. */
const templates: readonly { from: string; to: string; replace: Record<string, string>; executable?: boolean }[] = [
  { from: 'deploy/containerd.toml', to: 'app/containerd.toml', replace: { '/usr/lib/cni': `${installedAt}/cni` } },
  {
    from: 'deploy/balsad.service',
    to: 'share/balsad.service',
    replace: {
      '/usr/bin/balsad': `${installedAt}/bin/balsad`,
      '/usr/share/doc/balsa/docs/guide/installation.md': `${installedAt}/docs/guide/installation.md`,
    },
  },
  { from: 'deploy/debian/default', to: 'share/default', replace: {} },
  { from: 'deploy/archive/environment', to: 'libexec/environment', replace: {} },
  {
    from: 'deploy/archive/balsad',
    to: 'bin/balsad',
    replace: { '@NODE_OPTIONS@': nodeOptions.join(' ') },
    executable: true,
  },
  { from: 'deploy/archive/balsactl', to: 'bin/balsactl', replace: {}, executable: true },
  { from: 'deploy/archive/criu', to: 'bin/criu', replace: {}, executable: true },
  { from: 'deploy/archive/upgrade', to: 'libexec/upgrade', replace: {} },
  { from: 'deploy/archive/iptables', to: 'libexec/iptables', replace: {}, executable: true },
];

/** Copies what is the same for every architecture into `stage`: bundles, launchers, the unit and the docs. */
export function addApplication(stage: string): void {
  const rows = JSON.parse(readFileSync(join(projectRoot, 'deploy/files.json'), 'utf8')) as {
    from: string;
    to: string;
  }[];
  for (const { from, to } of rows)
    if (to.startsWith(packageDirectory) && !machineCode.some((built) => from.startsWith(built)))
      cpSync(join(projectRoot, from), join(stage, 'app', to.slice(packageDirectory.length)), { recursive: true });
  for (const name of ['balsactl-quick.cjs', 'balsactl-script.cjs'])
    cpSync(join(projectRoot, 'dist', name), join(stage, 'app', name));
  writeFileSync(join(stage, 'app/package.json'), '{ "type": "module" }\n');
  for (const name of ['docs', 'README.md', 'CHANGELOG.md', 'SECURITY.md', 'CONTRIBUTING.md'])
    cpSync(join(projectRoot, name), join(stage, name), { recursive: true });
  cpSync(join(projectRoot, 'deploy/ansible'), join(stage, 'share/ansible'), { recursive: true });
  addTemplates(stage);
}

/** Writes the launchers, the scripts and the unit into `stage`. */
export function addTemplates(stage: string): void {
  for (const { from, to, replace, executable } of templates) {
    let text = readFileSync(join(projectRoot, from), 'utf8');
    for (const [old, replacement] of Object.entries(replace)) {
      if (!text.includes(old)) throw new Error(`${from} has no ${old} to replace: see scripts/archive/application.ts`);
      text = text.replaceAll(old, replacement);
    }
    const target = join(stage, to);
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, text);
    chmodSync(target, executable === true ? 0o755 : 0o644);
  }
  mkdirSync(join(stage, 'fallback'), { recursive: true });
  for (const name of iptablesNames) symlinkSync('../libexec/iptables', join(stage, 'fallback', name));
}
