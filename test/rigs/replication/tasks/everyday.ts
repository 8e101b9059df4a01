// What users do with any volume.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { claim, deploymentWithClaim } from '../../../harness/volumes.ts';
import { type App, capacityOf, claimFields } from './app.ts';

async function grow(app: App): Promise<void> {
  const { server, retry } = app.site;
  const patch = { spec: { resources: { requests: { storage: '60Mi' } } } };
  await server.kubectl(['patch', 'pvc', app.name, '-p', JSON.stringify(patch)]);
  await retry('the claim has grown', async () => (await capacityOf(app)) === '60Mi', 1000);
  await app.run('dd if=/dev/zero of=large bs=1M count=20; echo end >> large; sync large');

  const { standby } = await app.protectedPair();
  await server.balsactlOutput('volume', 'move', ...app.claims, `--to=${standby.name}`);
  assert.equal(await app.run('tail -c 4 large'), 'end');
  assert.equal((await app.protectedPair()).primary, standby);
}

async function drain(app: App): Promise<void> {
  const { server } = app.site;
  const { primary, standby } = await app.protectedPair();
  await server.balsactlOutput('node', 'drain', primary.name);
  await app.expect('first');
  assert.equal((await app.protectedPair()).primary, standby);
  await server.balsactlOutput('node', 'uncordon', primary.name);

  assert.match(await server.balsactlOutput('status'), /Replicated volumes: 2 of 2 protected/);
  const metrics = await server.kubectl(['get', '--raw', '/metrics']);
  assert.equal(metrics.match(/^balsa_volume_protected\{.*\} 1$/gm)?.length, 2);
}

async function backup(app: App): Promise<void> {
  const { server, retry } = app.site;
  const file = join(server.directory, 'backup.yaml');
  writeFileSync(file, JSON.stringify({ repository: join(server.directory, 'repository'), password: 'correct horse' }));
  await server.balsactlOutput('config', 'set', `backup-config=${file}`);
  await app.write('saved');
  const saved = await retry('the backup', () => server.balsactlOutput('volume', 'backup', app.name), 2000);
  assert.match(saved, /\(Instant\)/);

  await app.write('later');
  await server.balsactlOutput('volume', 'restore', app.name, '--group', '--yes');
  await app.expect('saved');
  await app.protectedPair();
  await server.balsactlOutput('config', 'unset', 'backup-config');

  const replaced = await retry('the replaced files are in the trash', async () => {
    const entries = await app.trash();
    return entries.length === 2 && entries;
  });
  await server.balsactlOutput('volume', 'restore', replaced[0].claim, `--from-trash=${replaced[0].id}`, '--yes');
  await app.expect('later');
  await app.protectedPair();
}

async function undelete(app: App): Promise<void> {
  const { server } = app.site;
  const objects = [...app.claims.map((name) => `pvc/${name}`), `deployment/${app.name}`];
  await app.write('last');
  await server.kubectl(['delete', ...objects]);
  await app.site.retry(
    'both nodes have both claims in their trash',
    async () => (await app.trash()).length === 4,
    2000,
  );

  for (const object of objects) await server.balsactlOutput('undo', object, '--yes');
  await app.expect('last');
  await app.protectedPair();
}

async function clone(app: App): Promise<void> {
  const dataSource = { kind: 'PersistentVolumeClaim', name: app.name };
  await app.site.server.apply(claim('twin', { ...claimFields, dataSource }), deploymentWithClaim('twin'));
  assert.equal(await app.run('cat file', 'twin'), 'first');
  await app.reaches('Protected', ['twin']);
}

async function convert(app: App): Promise<void> {
  const { server } = app.site;
  for (const replicas of [1, 2]) {
    await server.balsactlOutput('volume', 'convert', app.name, `--replicas=${replicas}`);
    await app.expect('first');
    if (replicas > 1) continue;
    for (const health of await app.health()) assert.equal(health?.state ?? 'Off', 'Off');
  }
  await app.protectedPair();
  assert.equal(await capacityOf(app), claimFields.size);
}

/** The switch drops packets for a moment, so either copy may be the primary afterwards. */
async function wireguard(app: App): Promise<void> {
  const { server, retry } = app.site;
  const pair = Object.values(await app.protectedPair());
  const connectsInPodRange = async () => {
    for (const machine of pair) {
      const addresses = await machine.sh("drbdsetup show | grep -E '^\\s*address'");
      assert.equal(addresses.match(/ 10\.244\.\d+\.0:/g)?.length, 4, addresses);
    }
    return true;
  };
  await server.balsactlOutput('config', 'set', 'network-encryption=wireguard');
  await retry('the copies connect through WireGuard', connectsInPodRange, 2000);
  await app.write('encrypted');
  await app.protectedPair();

  await server.balsactlOutput('config', 'set', 'network-encryption=none');
  await app.expect('encrypted');
  await app.protectedPair();
}

export const everydayTasks = { grow, drain, backup, undelete, clone, convert, wireguard };
