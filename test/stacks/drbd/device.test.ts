// The DRBD driver on two kernels, and what the arbiter assumes of them. Each test goes on from the one before.
import { dirname, join } from 'node:path';
import t from 'tap';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { formatImage } from '../../../daemon/volumes/directories/node/xfs-image.ts';
import type { DeviceState } from '../../../daemon/volumes/replication/rules/device-state.ts';
import { shippedStack } from '../../../scripts/test/shipped-stack.ts';
import { UmlMachine } from '../../harness/machines/uml-machine.ts';
import { Switch } from '../../harness/namespace.ts';
import type { Guest } from './guest.ts';
import { startGuest } from './start-guest.ts';

t.setTimeout(3_600_000);
const step = { timeout: 900_000, bail: true };
const directory = t.testdir();
const wires = new Switch(`balsa-sw-drbd-${process.pid}`, '10.79.9');
const machines = [new UmlMachine('one', wires), new UmlMachine('two', wires)] as const;
t.teardown(() => {
  for (const part of [...machines, wires]) part.destroy();
});
await Promise.all(machines.map((machine) => machine.start()));

const addons = (await shippedStack())['BALSA_NATIVE_DIR']!;
const one = startGuest(machines[0], '00000000', directory, addons);
const two = startGuest(machines[1], '2222abcd', directory, addons);
// The first machine uses Debian 12's drbd-utils, and the second the archive's.
await two.sh(`ln -sf ${dirname(addons)}/bin/drbd* /usr/local/sbin`);

const files = { dataFile: '/disk/replica', metadataFile: '/disk/metadata' };
const port = 17400;
const secret = 'f00dfeed';
const inSync = { connection: 'Connected', disk: 'UpToDate', peerDisk: 'UpToDate', isSuspended: false } as const;

function addressesOf(guest: Guest) {
  const [first, second] = [machines[0].namespace.address, machines[1].namespace.address];
  return guest === one ? { own: first, peer: second } : { own: second, peer: first };
}

const onBoth = (task: (guest: Guest) => Promise<unknown>) => Promise.all([one, two].map(task));
const connect = (guest: Guest, more = {}) =>
  guest.connect({ addresses: addressesOf(guest), port, secret, discardsOwnData: false, ...more });
const stateOf = async (guest: Guest) => (await guest.status())?.state;
const mount = async (guest: Guest) => guest.sh(`mount -t xfs ${await guest.path()} /volume`);
const until = (what: string, check: () => Promise<boolean>) => eventually(what, check, 180_000, 500);
const written = (guest: Guest) =>
  until('the write is done', async () => {
    const write = await guest.lastWrite();
    if (write === 'done') return true;
    throw new Error(`it is ${write}: ${JSON.stringify(await stateOf(guest))}\n${await guest.sh('dmesg | tail -30')}`);
  });
const generationOf = async (guest: Guest) => (await guest.sh(`drbdsetup get-gi ${await guest.path()}`)).slice(0, 15);

const reaches = (guest: Guest, wanted: Partial<DeviceState>) =>
  until(JSON.stringify(wanted), async () => {
    const state = await stateOf(guest);
    if (JSON.stringify({ ...state, ...wanted }) !== JSON.stringify(state)) throw new Error(JSON.stringify(state));
    return true;
  });

async function catchUp(primary: Guest, outdated: Guest): Promise<void> {
  await onBoth((guest) => guest.disconnect());
  await Promise.all([connect(primary), connect(outdated, { discardsOwnData: true })]);
  await onBoth((guest) => reaches(guest, inSync));
}

async function differingBytes(primary: Guest): Promise<number | undefined> {
  await primary.verify();
  await until('the copies are compared', async () => (await primary.status())?.verifiedPercent === undefined);
  return (await primary.status())?.outOfSyncBytes;
}

/** The first machine's own device. It has the minor that the copy would like, and holds the copy's files. */
const hostMinor = 500000;

await t.test('an image becomes the first copy, beside a device of the host', step, async (t) => {
  const image = join(directory, 'image');
  await formatImage(image, 16 << 20);
  await onBoth((guest) => guest.sh('mkdir -p /disk /volume'));
  await one.sh(`truncate -s 1G /root/own; disk=$(losetup -f --show /root/own)
    drbdmeta --force - v08 $disk internal create-md; drbdsetup new-resource own; drbdsetup new-minor own ${hostMinor} 0
    drbdsetup attach ${hostMinor} $disk $disk internal; drbdsetup primary ${hostMinor} --force
    mkfs.ext4 -q -O ^has_journal -N 16 /dev/drbd${hostMinor}; mount /dev/drbd${hostMinor} /disk
    cp /mnt${image} /disk/replica`);
  await two.sh(`fallocate -l $(stat -c %s /mnt${image}) /disk/replica`);
  t.equal(await one.whyHostHoldsNoCopy(), 'programs are missing: install xfsprogs');
  t.equal(await one.status(), undefined);

  await onBoth((guest) => guest.createMetadata(files));
  // What an attach leaves if it is killed.
  await two.sh('drbdsetup new-resource balsa-2222abcd; losetup -f -b 4096 /disk/metadata');
  await onBoth((guest) => guest.attach(files));
  await one.attach(files);
  await t.rejects(two.createMetadata(files), /still in use/);
  t.match(await stateOf(one), { role: 'Secondary', disk: 'Inconsistent', connection: 'StandAlone' });
  t.same(await one.copies(), ['00000000']);
  t.equal(await two.sh('losetup -n --raw -O DIO,AUTOCLEAR | sort'), '1 0\n1 1');

  await t.rejects(one.promote({ force: false }), /UpToDate/);
  await one.promote({ force: true });
  await mount(one);
  await one.startWrite('first');
  await written(one);
});

await t.test('the second copy is filled, although the host has a drbdadm', step, async (t) => {
  await catchUp(one, two);
  t.notOk(await one.hasOtherEndpoints(addressesOf(one), port));
  t.ok(await one.hasOtherEndpoints(addressesOf(one), port + 1));

  const reservedBlocks = Number(await two.sh('stat -c %b /disk/replica'));
  await one.sh('fstrim /volume || true');
  t.ok(Number(await two.sh('stat -c %b /disk/replica')) >= reservedBlocks, 'fstrim releases no space');
});

await t.test('a forced disconnect suspends writes until the copies meet again', step, async (t) => {
  await one.watch();
  await until('the watch names the copy', async () => (await one.takeChanges()).join() === '00000000');
  await two.disconnect();
  await reaches(one, { isSuspended: true, connection: 'Connecting' });
  await until('the watch sees the change', async () => (await one.takeChanges()).length > 0);
  await one.startWrite('second');
  t.match(await stateOf(two), { disk: 'UpToDate', connection: 'StandAlone' });
  await t.rejects(two.promote({ force: false }), /not outdated/);
  t.equal(await one.lastWrite(), 'pending');

  await connect(two);
  await written(one);
  await reaches(one, inSync);
});

await t.test('a peer with another secret is refused, and no error shows a secret', step, async (t) => {
  await two.disconnect();
  await t.rejects(connect(two, { secret: secret.repeat(20) }), /--shared-secret=<secret>:/);
  await t.rejects(connect(two, { port: 22 }), /cannot use the volume's port.*in use/);
  await connect(two, { secret: 'other' });
  await reaches(two, { connection: 'StandAlone' });
  t.match(await stateOf(one), { isSuspended: true });
  await catchUp(one, two);
});

await t.test('the copy that lost a partition gives way', step, async (t) => {
  const generation = await generationOf(one);
  await two.sh('tc qdisc add dev eth1 root netem loss 100%');
  const cutAt = performance.now();
  await one.startWrite('unacknowledged');
  await reaches(one, { isSuspended: true });
  t.comment(`suspended after ${Math.round(performance.now() - cutAt)} ms`);
  await two.disconnect();
  await two.promote({ force: true });
  await mount(two);
  t.equal(await two.sh('cat /volume/file; tc qdisc delete dev eth1 root'), 'second');
  await two.startWrite('third');
  await written(two);
  t.equal(await one.lastWrite(), 'pending');

  await one.failWrites();
  await one.failWrites();
  await until('the write has ended', async () => (await one.lastWrite()) !== 'pending');
  await t.rejects(one.remove(files), /held open/);
  await one.sh('umount /volume');
  await one.remove(files);
  await one.attach(files);
  t.match(await stateOf(one), { role: 'Secondary', disk: 'Consistent' });
  t.equal(await generationOf(one), generation);
  await catchUp(two, one);
  t.equal(await differingBytes(two), 0);
});

await t.test('a peer whose disk hangs is dropped', step, async (t) => {
  await one.sh(`drbdsetup suspend-io ${hostMinor}`);
  const hungAt = performance.now();
  await two.startWrite('fourth');
  await reaches(two, { isSuspended: true });
  t.comment(`suspended after ${Math.round(performance.now() - hungAt)} ms`);
  await two.disconnect();
  t.equal(await two.lastWrite(), 'pending');
  await two.resumeWrites();
  await written(two);
  await one.sh(`drbdsetup resume-io ${hostMinor}`);
  await catchUp(two, one);
});

await t.test('the copies switch roles, and a comparison finds a changed block', step, async (t) => {
  await t.rejects(two.demote(), /held open/);
  await two.sh('umount /volume');
  await two.demote();
  await one.promote({ force: false });
  await mount(one);
  t.equal(await one.sh('cat /volume/file'), 'fourth');

  const lastBlock = (await two.sizeBytes()) / 4096 - 1;
  await two.sh(`dd if=/dev/urandom of=/disk/replica bs=4096 seek=${lastBlock} count=1 conv=notrunc,fsync`);
  t.equal(await differingBytes(one), 4096);
  await one.disconnect();
  await one.resumeWrites();
  await catchUp(one, two);
  t.equal(await differingBytes(one), 0, 'the next resync repairs it');
});

await t.test('a volume grows with its peer and without it', step, async (t) => {
  const growDisk = async (guest: Guest, bytes: number) => {
    await guest.sh(`truncate -s ${bytes} /disk/replica`);
    await guest.growDisk(files);
  };
  const resyncs = () => one.sh('dmesg | grep -c "Began resync"');
  const resyncsBefore = await resyncs();
  // The metadata has to grow too, here and with the next MiB.
  const bytes = 96 * 2 ** 30;
  await onBoth((guest) => growDisk(guest, bytes));
  await one.grow();
  await onBoth((guest) => until('it has grown', async () => (await guest.sizeBytes()) === bytes));
  t.equal(await resyncs(), resyncsBefore);
  t.equal((await one.status())?.outOfSyncBytes, 0);

  await two.remove(files);
  await one.disconnect();
  await one.resumeWrites();
  const moreBytes = bytes + 2 ** 20;
  await onBoth((guest) => growDisk(guest, moreBytes));
  await one.grow();
  t.equal(await one.sizeBytes(), moreBytes);
  await two.attach(files);
  t.equal((await two.status())?.outOfSyncBytes, 0, 'the bitmap is kept');
  await catchUp(one, two);
  t.equal(await two.sizeBytes(), moreBytes);
});

await t.test('an orderly disconnect lets the primary go on alone', step, async (t) => {
  const { own, peer } = addressesOf(two);
  await two.sh(`drbdsetup disconnect ${own}:${port} ${peer}:${port}`);
  await one.startWrite('fifth');
  await written(one);
  t.match(await stateOf(one), { peerDisk: 'Outdated', isSuspended: false });
  await catchUp(one, two);
});

await t.test('a primary that loses its peer during a resync goes on alone', step, async (t) => {
  await onBoth((guest) => guest.disconnect());
  await one.resumeWrites();
  await one.startWrite('missed');
  await written(one);
  await one.sh(`drbdsetup pause-sync ${await one.path()}`);
  await onBoth((guest) => connect(guest));
  await reaches(one, { connection: 'Syncing', peerDisk: 'Inconsistent' });
  await reaches(two, { disk: 'Inconsistent' });
  await two.remove(files);
  await one.startWrite('alone');
  await written(one);

  await one.sh(`drbdsetup resume-sync ${await one.path()}`);
  await two.attach(files);
  t.match(await stateOf(two), { disk: 'Inconsistent' });
  await catchUp(one, two);
});

await t.test('a write that never reached the peer succeeds when the primary gives up', step, async (t) => {
  const { own, peer } = addressesOf(one);
  await one.sh(`drbdsetup net-options ${own}:${port} ${peer}:${port} --ping-int=120 --ping-timeout=300 --ko-count=0
    dd if=/dev/zero of=/volume/block bs=4096 count=1 oflag=direct,sync; fsfreeze -f /volume; fsfreeze -u /volume; sync`);
  await onBoth((guest) => guest.sh('tc qdisc add dev eth1 root netem loss 100%'));
  await one.sh(`(dd if=/dev/urandom of=/volume/block bs=4096 count=1 oflag=direct conv=notrunc && touch /run/acknowledged) >/dev/null 2>&1 &
    until grep -q 'lo:0 pe:[1-9]' /proc/drbd; do sleep 1; done`);
  await one.disconnect();
  t.notMatch(await one.sh('ls /run'), 'acknowledged');
  await one.failWrites();
  await until('the writer is told of a success', async () => (await one.sh('ls /run')).includes('acknowledged'));

  await one.sh('umount /volume');
  await onBoth((guest) => guest.remove(files));
  await onBoth((guest) => guest.sh('tc qdisc delete dev eth1 root'));
});

await t.test('two copies that were both down compare themselves', step, async (t) => {
  await onBoth((guest) => guest.attach(files));
  await onBoth(async (guest) => t.match(await stateOf(guest), { disk: 'Consistent' }));
  await onBoth((guest) => connect(guest));
  await onBoth((guest) => reaches(guest, inSync));
  await one.promote({ force: false });
  await mount(one);
  t.equal(await one.sh('cat /volume/file'), 'alone');
});

await t.test("the port's rules return after a reload of the firewall", step, async (t) => {
  await one.sh('chroot /mnt nft delete table ip balsa-drbd');
  await t.resolves(until('the table is back', one.hasFirewall));
});

await t.test('a failed disk suspends nothing', step, async (t) => {
  await one.sh(`drbdsetup detach ${hostMinor} --force`);
  await one.startWrite('sixth');
  await written(one);
  await reaches(two, { peerDisk: 'Diskless' });
  t.match(await stateOf(one), { role: 'Primary', disk: 'Diskless', isSuspended: false });

  await two.disconnect();
  await two.promote({ force: true });
  await mount(two);
  t.equal(await two.sh('cat /volume/file'), 'sixth');
});

await t.test("nothing is left but the host's device", step, async (t) => {
  t.ok(await two.hasFirewall());
  await one.failWrites();
  await onBoth(async (guest) => {
    await guest.sh('umount /volume');
    await guest.remove(files);
    t.equal(await guest.status(), undefined);
    t.notOk(await guest.hasFirewall());
    t.notMatch(await guest.sh('losetup; ls -l /run/drbd'), /\/disk\/|balsa/);
  });
  t.match(await one.sh('drbdsetup status'), /^own role:Primary/);
});
