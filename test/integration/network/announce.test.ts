import { join } from 'node:path';
import t from 'tap';
import { Switch } from '../../harness/namespace.ts';
import { eventually, requireRoot } from '../../harness/test-node.ts';
import { typeScriptFlags } from '../../harness/typescript-flags.ts';

/** An address moves between hosts of one link: a third host that knew the old place is told of the new one. */
requireRoot();
t.setTimeout(300_000);

const wires = new Switch(`balsa-an-${process.pid % 10_000}`, `10.78.${process.pid % 250}`);
const [old, heir, client] = ['a', 'b', 'c'].map((name) => wires.plug(`balsa-an-${name}-${process.pid % 10_000}`));
if (old === undefined || heir === undefined || client === undefined) throw new Error('three hosts were plugged in');
t.teardown(() => {
  for (const host of [old, heir, client]) host.destroy();
  wires.destroy();
});

const netlinkModule = join(import.meta.dirname, '../../../daemon/netlink/netlink.ts');
/** Calls netlink on a host. */
const netlink = (
  host: typeof client,
  call: 'addressAnnounce' | 'addressReplace',
  argument: object,
): Promise<string> => {
  const program = `import(${JSON.stringify(netlinkModule)}).then(({ loadNetlink }) => loadNetlink().${call}(${JSON.stringify(argument)}))`;
  return host.exec([process.execPath, ...typeScriptFlags, '-e', program]);
};
const linkOf = async (host: typeof client): Promise<{ ifindex: number; address: string }> =>
  JSON.parse(await host.exec(['ip', '-j', 'link', 'show', 'eth0']))[0];
const known = async (address: string): Promise<string | undefined> =>
  JSON.parse(await client.exec(['ip', '-j', 'neigh', 'show', address]))[0]?.lladdr;

for (const address of [`${wires.prefix}.200`, 'fd00::200'])
  await t.test(address, async (t) => {
    const [from, to] = [await linkOf(old), await linkOf(heir)];
    // What has just been learnt is otherwise not replaced for a second.
    await client.exec(['sh', '-c', 'echo 0 > /proc/sys/net/ipv4/neigh/eth0/locktime']);
    await client.exec(['ip', '-6', 'addr', 'replace', 'fd00::3/64', 'dev', 'eth0', 'nodad']);
    await client.exec(['ip', 'neigh', 'replace', address, 'lladdr', from.address, 'dev', 'eth0', 'nud', 'stale']);
    t.equal(await known(address), from.address);
    const prefixLength = address.includes(':') ? 128 : 32;
    await heir.exec(['ip', 'addr', 'add', `${address}/${prefixLength}`, 'dev', 'eth0', 'nodad']);
    await netlink(heir, 'addressAnnounce', { index: to.ifindex, address });
    await eventually('the neighbour learns it', async () => (await known(address)) === to.address, 10_000);
  });

await t.test('the kernel drops an address in time, unless it is held on to', async (t) => {
  const { ifindex: index } = await linkOf(heir);
  for (const [address, prefixLength] of [
    [`${wires.prefix}.201`, 32],
    ['fd00::201', 128],
  ] as const) {
    const lifetime = async (): Promise<number> => {
      const [link] = JSON.parse(await heir.exec(['ip', '-j', 'address', 'show', 'dev', 'eth0']));
      const found = link.addr_info.find(({ local }: { local: string }) => local === address);
      return found.valid_life_time;
    };
    await netlink(heir, 'addressReplace', { index, address, prefixLength, validSeconds: 3600 });
    const left = await lifetime();
    t.ok(left > 0 && left <= 3600, `${left} s`);
    await netlink(heir, 'addressReplace', { index, address, prefixLength });
    t.equal(await lifetime(), 2 ** 32 - 1, 'for ever');
  }
});
