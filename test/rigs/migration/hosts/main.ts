/** `npm run test:migration:hosts`: moves several hosts from a cluster like k3s's to Balsa. docs/internals/testing.md has the options. */
import { chmodSync, copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { errorMessage } from '../../../../daemon/lib/errors.ts';
import { withCleanUp } from '../../../bench/common/clean-up.ts';
import { enterPrivateNetwork } from '../../../harness/private-network.ts';
import { requireRoot } from '../../../harness/test-node.ts';
import { wholeNumbers } from '../options.ts';
import { preparePrograms } from '../source/programs.ts';
import { readNodes, writeFiveNodes } from './nodes.ts';
import { bootSite, log, prepareHosts, saveLogs, startK3s } from './site.ts';
import { moveApplication, moveNodes } from './trial.ts';

const { values: options } = parseArgs({
  options: {
    archive: { type: 'string' },
    seed: { type: 'string', default: '1' },
    edits: { type: 'string', default: '20' },
    'kube-vip': { type: 'boolean' },
    nodes: { type: 'string' },
    hold: { type: 'boolean' },
  },
});
const [seed, editCount] = wholeNumbers(options, 'seed', 'edits');
const { archive } = options;
if (archive === undefined) throw new Error('--archive must name the file that npm run archive prints');
requireRoot();
await preparePrograms();
prepareHosts();
enterPrivateNetwork(import.meta.url);

const out = resolve(`build/migration/hosts-${options.nodes ? basename(options.nodes) : seed}`);
mkdirSync(out, { recursive: true });
writeFileSync(join(out, 'transcript.txt'), '');
await withCleanUp(async (scope) => {
  const shared = mkdtempSync(join(tmpdir(), 'balsa-migration-'));
  scope.teardown(() => rmSync(shared, { recursive: true }));
  chmodSync(shared, 0o755);
  for (const suffix of ['', '.sha256']) copyFileSync(`${archive}${suffix}`, join(shared, `balsa.tar.gz${suffix}`));
  copyFileSync(join(dirname(archive), 'install.sh'), join(shared, 'install.sh'));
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
    await (options.nodes ? moveNodes(scope, site) : moveApplication(scope, site, seed, editCount));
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
