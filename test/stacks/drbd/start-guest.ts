import { spawn } from 'node:child_process';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { buildSync } from 'esbuild';
import { projectRoot } from '../../../scripts/lib/project-files.ts';
import type { UmlMachine } from '../../harness/machines/uml-machine.ts';
import type { Guest } from './guest.ts';

/** Starts guest.ts for one copy. The machine sees this host's files in /mnt, and runs the archive's Node.js and `addons`. */
export function startGuest(machine: UmlMachine, copyId: string, directory: string, addons: string): Guest {
  const outfile = join(directory, `${copyId}.mjs`);
  const entryPoints = [join(projectRoot, 'test/stacks/drbd/guest.ts')];
  buildSync({ entryPoints, outfile, bundle: true, platform: 'node', format: 'esm' });
  const archive = dirname(addons);
  const script = `test -d /mnt/usr || mount -t hostfs -o ro none /mnt; ln -sf /mnt${archive} /opt
    BALSA_NATIVE_DIR=${addons} ${archive}/bin/node /mnt${outfile} ${copyId}`;
  const child = spawn(...machine.enter(`sh -ec '${script}'`));
  child.stderr.pipe(process.stderr);

  const answers = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  async function call(name: string, ...args: unknown[]): Promise<unknown> {
    child.stdin.write(`${JSON.stringify([name, ...args])}\n`);
    const { result, error } = JSON.parse((await answers.next()).value ?? '{"error":"the guest has ended"}');
    if (error !== undefined) throw new Error(`${machine.name}: ${error}`);
    return result;
  }
  return new Proxy({} as Guest, { get: (_, name: string) => call.bind(undefined, name) });
}
