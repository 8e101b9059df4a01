// Three servers and two agents boot with systemd and k3s's units, behind an HAProxy that passes only port 6443. The
// servers drop the agents' packets to port 6440. The source has seeded edits, busy volumes on three nodes, a
// static pod, and an image that only one agent has. Only its first server runs a control plane. The rig runs the
// commands of the guide and of the printed plan, prints the downtime, goes back once, and uninstalls k3s.
//
// --kube-vip runs a static kube-vip from the PATH, or else a script without an election. Only the script has been
// tried. For --nodes, give each host a subdirectory with its files, such as etc/systemd/system/k3s.service. Its
// prepare.sh, if any, runs before k3s starts. HAProxy is at 10.77.0.2. The servers and then the agents get the
// following addresses on eth0, in the order of their names. No host reaches a registry.
import { chmodSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { errorMessage } from '../../../../daemon/lib/errors.ts';
import { temporaryDirectory } from '../../../../daemon/lib/testing/temporary-directory.ts';
import { withCleanUp } from '../../../bench/common/clean-up.ts';
import { enterPrivateNetwork } from '../../../harness/private-network.ts';
import { copyRelease } from '../../../harness/sites/release-folder.ts';
import { buildArchive } from '../../../stacks/build-archive.ts';
import { log, optionsOf } from '../../program.ts';
import { preparePrograms } from '../source/programs.ts';
import { readNodes, writeFiveNodes } from './nodes.ts';
import { bootSite, prepareHosts, saveLogs, startK3s } from './site.ts';
import { moveApplication, moveNodes } from './trial.ts';

const options = optionsOf('migration-hosts');
const { seed, edits } = options;
const archive = options.archive ?? (await buildArchive(process.arch === 'arm64' ? 'arm64' : 'amd64', options.out));
// The second start, in the private network, must not build it again.
process.argv.push(`--archive=${archive}`);
await preparePrograms();
prepareHosts();
enterPrivateNetwork(import.meta.url);

const out = join(options.out, `hosts-${options.nodes ? basename(options.nodes) : seed}`);
mkdirSync(out, { recursive: true });
writeFileSync(join(out, 'transcript.txt'), '');
await withCleanUp(async (scope) => {
  const shared = temporaryDirectory(scope);
  chmodSync(shared, 0o755);
  copyRelease(archive, shared);
  if (options.nodes === undefined) writeFiveNodes(shared);
  const site = await bootSite(scope, readNodes(options.nodes ?? shared), {
    shared,
    out,
    hasHaproxy: !options['kube-vip'],
  });
  for (const host of site.hosts) {
    writeFileSync(join(out, host.name), `#!/bin/sh\nexec ${host.enter().join(' ')} "$@"\n`, { mode: 0o755 });
    scope.teardown(() => rmSync(join(out, host.name)));
    log(`${host.name} has booted at ${host.address}`);
  }
  try {
    await startK3s(site);
    await (options.nodes ? moveNodes(scope, site) : moveApplication(scope, site, seed, edits));
    console.log('1 passed, 0 failed');
  } catch (error) {
    log(`FAILED, with logs in ${out}: ${errorMessage(error)}`);
    process.exitCode = 1;
  }
  await saveLogs(site);
  if (!options.hold) return;
  log(`${out}/<host> runs a command on a host. To remove the hosts: kill ${process.pid}`);
  await new Promise(() => {});
});
