// Makes a shutdown of the host stop the containers after balsad, and before the network.
//
// Each container is a scope in a slice, and systemd stops a slice's scopes as soon as a shutdown begins. It would send
// them SIGTERM while balsad is still handing their work over, and before their preStop hooks. systemd stops units in
// the reverse of their order, so the scopes are ordered before balsad.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { replaceFile } from '../replace-file.ts';
import { runProgram } from '../run-program.ts';

/** How the names of the scopes begin with containerd, CRI-O and Docker. */
const scopePrefixes = ['cri-containerd', 'crio', 'docker'];

const dropIn = `# Written by balsad, which hands its pods over before a shutdown stops them.
[Unit]
Before=balsad.service
After=network-online.target remote-fs.target
`;

/** The drop-ins are gone at the next boot. They also apply to the containers that run already. */
export async function stopContainersAfterDaemon(unitDirectory = '/run/systemd/system'): Promise<void> {
  const files = scopePrefixes.map((prefix) => join(unitDirectory, `${prefix}-.scope.d/balsad.conf`));
  if (files.every((file) => existsSync(file))) return;
  for (const file of files) replaceFile(file, dropIn, 0o644, { directoryMode: 0o755, sync: 'none' });
  await runProgram('systemctl', ['daemon-reload'], { timeoutMs: 60_000 });
}
