import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import type { PersistentVolume } from '../../apimachinery/types/core-v1.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { nfs } from './nfs.ts';
import type { VolumeRequest } from './plugin.ts';

const root = temporaryDirectory(t);
const { PATH = '' } = process.env;
t.teardown(() => {
  process.env['PATH'] = PATH;
});

/** There is no NFS here: another program answers to the name of `mount`. */
function mountThat(does: string): void {
  writeFileSync(join(root, 'mount'), `#!/bin/sh\n${does}\n`, { mode: 0o755 });
  process.env['PATH'] = `${root}:${PATH}`;
}

const persistent: PersistentVolume = {
  metadata: { name: 'pv' },
  spec: { nfs: { server: 'files.test', path: '/export' }, mountOptions: ['hard', 'nfsvers=4.1'] },
};
const request = (claimReadOnly: boolean): VolumeRequest =>
  ({
    volume: { name: 'data', persistentVolumeClaim: { claimName: 'data', readOnly: claimReadOnly } },
    persistent,
    directory: join(root, 'volume'),
  }) as unknown as VolumeRequest;

t.test('mounts with the options of the volume, read-only where the pod says so', async (t) => {
  mountThat(`echo "$@" > ${root}/args`);
  t.same(await nfs.setUp(request(false)), { path: join(root, 'volume'), readOnly: false, measure: 'file-system' });
  t.equal(readFileSync(join(root, 'args'), 'utf8'), `-t nfs -o hard,nfsvers=4.1 files.test:/export ${root}/volume\n`);
  t.match(await nfs.setUp(request(true)), { readOnly: true });
  t.match(readFileSync(join(root, 'args'), 'utf8'), '-o ro,hard,nfsvers=4.1 ');
  const inline = { name: 'data', nfs: { server: 'files.test', path: '/inline', readOnly: true } };
  await nfs.setUp({ ...request(false), volume: inline, persistent: undefined });
  t.match(readFileSync(join(root, 'args'), 'utf8'), '-o ro files.test:/inline ');
  await nfs.tearDown(join(root, 'volume'));
});

t.test('the server is a host, and never an option of mount', async (t) => {
  mountThat(`echo "$@" > ${root}/args`);
  const setUp = (server: string) =>
    nfs.setUp({ ...request(false), volume: { name: 'data', nfs: { server, path: '/x' } }, persistent: undefined });
  for (const server of ['fd00::1', '[fd00::1]']) {
    await setUp(server);
    t.equal(readFileSync(join(root, 'args'), 'utf8'), `-t nfs [fd00::1]:/x ${root}/volume\n`);
  }
  for (const server of ['-V', '--bind', '-obind,x=', 'LABEL=root', '/dev/sda', 'a,b', 'a b', 'a\n', ''])
    await t.rejects(setUp(server), { message: /is not a host name or an IP address$/ }, server);
});

t.test('a failure says what was tried and what came of it', async (t) => {
  mountThat('echo "mount.nfs: access denied by server" >&2; exit 32');
  await t.rejects(nfs.setUp(request(false)), {
    message: `mount failed: exit status 32\nMounting command: mount\nMounting arguments: -t nfs -o hard,nfsvers=4.1 files.test:/export ${root}/volume\nOutput: mount.nfs: access denied by server\n`,
  });
});

t.test('a node without the NFS client is told what to install', async (t) => {
  mountThat('echo "you might need a /sbin/mount.<type> helper program." >&2; exit 32');
  await t.rejects(nfs.setUp(request(false)), /helper program.*install nfs-common/s);
});
