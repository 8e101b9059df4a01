// What tests can rely on in user-mode Linux machines.
import t from 'tap';
import { UmlMachine } from '../harness/machines/uml-machine.ts';
import { Switch } from '../harness/namespace.ts';

t.setTimeout(7_200_000);
const wires = new Switch(`balsa-sw-uml-${process.pid}`, '10.79.4');
const [one, two] = [new UmlMachine('one', wires), new UmlMachine('two', wires)];
t.teardown(() => {
  for (const part of [one, two, wires]) part.destroy();
});
await Promise.all([one.start(), two.start()]);

await t.test('a unit above its memory limit swaps to zram', async (t) => {
  await one.sh('zramctl --size 256M /dev/zram0 && mkswap /dev/zram0 && swapon /dev/zram0');
  await one.sh('systemd-run --scope -p MemoryMax=16M dd if=/dev/urandom of=/dev/shm/large bs=1M count=32');
  t.match(await one.sh('cat /proc/vmstat'), /^pswpout [1-9]\d{3}/m);
});

await t.test('netem drops packets to the other machine', async (t) => {
  const greet = `timeout 10 bash -c 'head -1 </dev/tcp/${two.namespace.address}/22'`;
  t.notMatch(await one.sh(`tc qdisc add dev eth1 root netem loss 100% && ! ${greet}`), 'SSH');
  t.match(await one.sh(`tc qdisc delete dev eth1 root && ${greet}`), 'SSH');
});

await t.test('AppArmor enforces a profile, and audits the denial', async (t) => {
  await one.sh(`echo 'profile reader { /** rm, }' | apparmor_parser --add`);
  t.match(await one.try('aa-exec -p reader touch /root/file'), { code: 1, output: /Permission denied/ });
  t.match(await one.sh('sleep 2; journalctl'), /apparmor="DENIED".*profile="reader"/);
});

await t.test('a power cut loses only what was not synced, and DRBD has that on the other machine', async (t) => {
  const hosts = [one, two].map(({ name, namespace }) => `on ${name} { address ${namespace.address}:7788; }`);
  for (const machine of [one, two])
    await machine.sh(`set -e; truncate -s 64M /root/disk; losetup /dev/loop0 /root/disk
      echo 'global { usage-count no; } resource data {
        device minor 0; disk /dev/loop0; meta-disk internal; ${hosts.join(' ')} }' > /etc/drbd.conf
      drbdadm create-md data; drbdadm up data`);
  await one.sh(`set -e; drbdadm wait-connect data; drbdadm new-current-uuid --clear-bitmap data/0; drbdadm primary data
    mkfs.ext4 -q /dev/drbd0; mount /dev/drbd0 /mnt
    echo synced | tee /mnt/file /root/file; sync; echo unsynced | tee -a /mnt/file /root/file`);

  await one.cutPower();
  await two.sh('until drbdadm primary data; do sleep 1; done; mount /dev/drbd0 /mnt');
  t.equal(await two.sh('cat /mnt/file'), 'synced');
  await one.powerOn();
  t.equal(await one.sh('cat /root/file'), 'synced');
});

await t.test('SELinux enforces a policy', async (t) => {
  // It knows of only one permission for directories, and grants it to nobody.
  const policy = `(handleunknown allow) (class process (transition dyntransition)) (class dir (rmdir))
    (classorder (process dir)) (sensitivity s) (sensitivityorder (s)) (user u) (role r) (type t) (userrole u r)
    (roletype r t) (userlevel u (s)) (userrange u ((s) (s))) (allow t self (process (all)))
    (sid kernel) (sid security) (sid unlabeled) (sidorder (kernel security unlabeled))
    (context any (u r t ((s) (s)))) (sidcontext kernel any) (sidcontext security any) (sidcontext unlabeled any)`;
  await two.cutPower();
  await two.powerOn('lsm=selinux');
  const { output } = await two.try(`set -e; echo '${policy}' > policy.cil; secilc -o policy policy.cil
    mkdir empty; mount -t selinuxfs none /mnt; dd if=policy of=/mnt/load bs=1M; echo 1 > /mnt/enforce; rmdir empty`);
  t.match(output, /rmdir: .*Permission denied/);
});
