// Opens what each release has stored. docs/internals/releasing.md says how to record it.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import t, { type Test } from 'tap';
import { keyFileOf } from '../../../daemon/secrets-encryption/key-file.ts';
import { onOwnHost } from '../../harness/own-host.ts';
import { builtPrograms, eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';
import { archiveOf, expectedFile, site, snapshotFile, withSite } from '../../rigs/released-data/site.ts';
import { releases } from '../../stacks/release.ts';
import { checkContents, checkVolume, formatOf, inDatabase } from '../../stacks/stored-data.ts';
import { MovableClock } from '../cluster/movable-clock.ts';

requireRoot();

const dayMs = 86_400_000;

/** kubectl has the host's clock, by which the recorded certificates may have expired. balsactl still verifies them. */
function skipVerificationInKubectl(node: TestNode): void {
  const run = node.tryKubectl.bind(node);
  node.tryKubectl = (args, options) => run(['--insecure-skip-tls-verify', ...args], options);
}

/** No recording has a count of migrations, so each gets all. */
async function checkMigrated(t: Test, server: TestNode): Promise<void> {
  await eventually('the last migration has run', () => /local-path-expansion/.test(server.tail(100_000)));
  t.equal(await server.kubectl(['get', 'sc/local-path', '-o=jsonpath={.allowVolumeExpansion}']), 'true');
  const verbs = await server.kubectl(['get', '-n=kube-system', 'role/system:coredns', '-o=jsonpath={..verbs}']);
  t.notMatch(verbs, 'create', 'the DNS cannot create Services');
  const keyFile = keyFileOf(server.dataDir);
  if (existsSync(keyFile)) t.ok('checksum' in JSON.parse(readFileSync(keyFile, 'utf8')), 'the keys have a checksum');
}

if (onOwnHost(t, import.meta.url, 900_000)) {
  const clock = new MovableClock();
  t.teardown(() => clock.destroy());
  const programs = { balsad: clock.command(builtPrograms.balsad), balsactl: clock.command(builtPrograms.balsactl) };

  for (const { version } of releases)
    await t.test(`the data directories and the snapshot of ${version} open whole`, { timeout: 300_000 }, (t) =>
      withSite(programs, async ({ server, agent, spare }) => {
        execFileSync('tar', ['-xf', archiveOf(version), '-C', site]);
        const { recordedAt, objects, history } = JSON.parse(readFileSync(expectedFile, 'utf8'));
        // The nodes start a minute after the recording, so neither certificates nor history ever expire.
        clock.set((recordedAt + 60_000 - Date.now()) / dayMs);
        for (const node of [server, spare]) skipVerificationInKubectl(node);

        const formats = [server, agent].map(formatOf);
        for (const node of [server, agent]) await node.start();
        await eventually("the agent runs the release's pod", () => inDatabase(server, 'echo runs'));
        await checkContents(t, server, { objects, history });
        await checkVolume(t, server);
        await checkMigrated(t, server);
        t.strictSame([server, agent].map(formatOf), formats, 'the formats have not changed');
        for (const node of [agent, server]) await node.kill();

        await spare.balsactlOutput('snapshot', 'restore', snapshotFile, '--role=server', ...spare.identityFlags);
        await spare.start(90_000, ['--role=server']);
        await checkContents(t, spare, { objects });
        await checkMigrated(t, spare);
      }),
    );
}
