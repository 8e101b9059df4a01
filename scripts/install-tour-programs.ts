// Installs those programs of the README's tour that the host lacks. A node runs without them, so a failure is only reported.
import { execFileSync } from 'node:child_process';
import { lstatSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { replaceFile } from '../daemon/lib/replace-file.ts';
import { suite } from './archive/contents.ts';
import { installOnHost, unpackPackages } from './lib/debian.ts';
import { onPath } from './prerequisites.mjs';
import { say } from './setup.mjs';

/** Where Kubernetes' own instructions put it. */
const kubectlPath = '/usr/local/bin/kubectl';

const reasonOf = (error: unknown): string => (error as Error).message.split('\n')[0] ?? '';

/** Prefers the archive's kubectl: that of a stable Debian is many releases older than Balsa's API. */
function installKubectl(): void {
  // sudo may leave these off PATH.
  if ([kubectlPath, '/snap/bin/kubectl'].some((path) => lstatSync(path, { throwIfNoEntry: false }))) return;
  try {
    const program = join(unpackPackages({ suite, packages: ['kubectl'] }), 'usr/bin/kubectl');
    // The host's glibc may be too old for it.
    execFileSync(program, ['version', '--client'], { stdio: 'ignore' });
    replaceFile(kubectlPath, readFileSync(program), 0o755);
    say(`installed ${kubectlPath}`);
  } catch (error) {
    say(`no kubectl from Debian ${suite}, so trying this host's package: ${reasonOf(error)}`);
    installOnHost(['kubernetes-client']);
  }
}

for (const [name, install] of Object.entries({ kubectl: installKubectl, curl: () => installOnHost(['curl']) })) {
  if (onPath(name)) continue;
  try {
    if (!onPath('apt-get')) throw new Error('this host has no apt');
    install();
  } catch (error) {
    say(`install ${name} yourself for the README's tour: ${reasonOf(error)}`);
  }
}
