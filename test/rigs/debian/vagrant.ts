import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { Image } from '../../harness/machines/qemu-image.ts';
import type { QemuMachine } from '../../harness/machines/qemu-machine.ts';

const here = import.meta.dirname;

/** Runs Vagrant with the project's Vagrantfile on machines that run already; see the Vagrantfile beside this. Yields its output. */
export async function vagrant(
  args: readonly string[],
  machines: readonly QemuMachine[],
  image: Image,
  directory: string,
): Promise<string> {
  const known = machines.map((machine) => [machine.name, { port: machine.sshPort, key: image.privateKey }]);
  const child = spawn('vagrant', [...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: {
      ...process.env,
      BALSA_MACHINES: JSON.stringify(Object.fromEntries(known)),
      BALSA_NODES: String(machines.length),
      VAGRANT_CWD: here,
      VAGRANT_HOME: join(directory, 'vagrant-home'),
      VAGRANT_DOTFILE_PATH: join(directory, 'vagrant'),
      VAGRANT_CHECKPOINT_DISABLE: '1',
    },
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text;
      process.stderr.write(text);
    });
  const [code] = await once(child, 'close');
  if (code !== 0) throw new Error(`vagrant ${args.join(' ')} ended with ${code}:\n${output}`);
  return output;
}
