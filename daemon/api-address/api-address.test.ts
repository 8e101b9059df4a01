import t from 'tap';
import { createLogger } from '../lib/logger.ts';
import type { Netlink } from '../netlink/netlink.ts';
import { holdApiAddress } from './api-address.ts';

const own = { index: 2, address: '10.0.0.1', prefixLength: 24 };
const address = '10.0.0.9';

t.test('the server that leads holds the address, and ends its connections before it gives it up', async (t) => {
  const story: string[] = [];
  let heard = (): void => {};
  const said = async (what: string): Promise<void> => {
    while (!story.includes(what)) await new Promise<void>((resolve) => (heard = resolve));
  };
  const say = (what: string): void => {
    // It is announced again every second.
    if (!story.includes(what)) story.push(what);
    heard();
  };
  let present = [own];
  const netlink = {
    links: async () => [{ index: 2, name: 'eth0', mtu: 1500 }],
    routes: async () => [],
    addresses: async () => present,
    addressReplace: async (held: typeof own & { validSeconds?: number }) => {
      t.ok(held.validSeconds, 'the kernel drops it when the daemon is dead');
      present = [own, held];
      say('held');
    },
    addressAnnounce: async () => say('announced'),
    addressDelete: async (held: typeof own) => {
      present = present.filter((each) => each.address !== held.address);
      say('deleted');
    },
  } as unknown as Netlink;
  let leads = false;
  let changed = (_: boolean): void => {};
  let owner: string | undefined;
  const holder = holdApiAddress({
    address,
    nodeName: 'self',
    owningNode: () => owner,
    nodeIps: [own.address],
    store: {
      isLeader: () => leads,
      onLeadership(listener) {
        changed = listener;
        return () => {};
      },
    },
    disconnect: (from) => say(`disconnected ${from}`),
    netlink,
    linger: async () => say('lingered'),
    logger: createLogger('test', 'silent'),
  });
  const lead = (now: boolean): void => {
    leads = now;
    changed(now);
  };
  lead(true);
  await said('announced');
  lead(false);
  await said('deleted');
  t.same(story, ['held', 'announced', 'lingered', `disconnected ${address}`, 'deleted']);
  story.length = 0;
  lead(true);
  await said('announced');
  owner = 'agent';
  await said('deleted');
  t.match(holder.problem(), 'is the address of the node agent', 'a leader leaves it to a node that has it');
  story.length = 0;
  owner = undefined;
  await said('announced');
  t.equal(holder.problem(), undefined);
  await holder.stop();
  t.same(story, ['held', 'announced', 'lingered', `disconnected ${address}`, 'deleted'], 'who ends gives it up, too');
  t.same(present, [own]);
});
