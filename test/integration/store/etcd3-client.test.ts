import { Etcd3, EtcdLockFailedError, Range } from 'etcd3';
import t from 'tap';
import { startBesideEtcd } from './beside-etcd.ts';

// What programs do with the npm client `etcd3`, with Balsa's store and with Debian's etcd: both must give the same results.

t.setTimeout(180_000);
const { balsa, etcd } = await startBesideEtcd(t);
const hosts = new Map(
  [`127.0.0.1:${balsa.clientAddress?.port}`, etcd.endpoint].map((endpoint) => [
    new Etcd3({ hosts: `http://${endpoint}` }),
    endpoint,
  ]),
);
const clients = [...hosts.keys()];
t.teardown(() => {
  for (const client of clients) client.close();
});

const attempt = (call: PromiseLike<unknown>) =>
  Promise.resolve(call).catch((error: Error) => `${error.name}: ${error.message}`);

const scenarios: Record<string, (client: Etcd3) => Promise<unknown>> = {
  'keys of all kinds': async (client) => {
    await client.put('text').value('v');
    await client.put('number').value(5);
    const before = await client.put('text').value('w').getPrevious();
    return [
      before.value.toString(),
      await client.get('text').string(),
      await client.get('number').number(),
      await client.get('missing').string(),
      await client.getAll().prefix('t').strings(),
      await client.getAll().all().sort('Key', 'Descend').keys(),
      await client.getAll().all().count(),
      await client.get('text').revision(2).string(),
      (await client.delete().key('number')).deleted,
    ];
  },
  'conditions and transactions': async (client) => {
    const swap = (expected: string, value: string) =>
      client
        .if('text', 'Value', '==', expected)
        .then(client.put('text').value(value))
        .else(client.get('text'))
        .commit();
    const done = await swap('w', 'x');
    const refused = await swap('w', 'y');
    await client.stm().transact(async (transaction) => {
      await transaction.put('copied').value((await transaction.get('text').string()) ?? '');
    });
    return [done.succeeded, refused.succeeded, refused.responses.length, await client.get('copied').string()];
  },
  leases: async (client) => {
    const lease = client.lease(100);
    await lease.put('leased').value('v');
    const granted = Number((await client.leaseClient.leaseTimeToLive({ ID: await lease.grant() })).grantedTTL);
    const renewed = Number((await lease.keepaliveOnce()).TTL);
    const there = await client.get('leased').string();
    await lease.revoke();
    return [granted, renewed, there, await client.get('leased').string()];
  },
  locks: async (client) => {
    const lock = client.lock('resource').ttl(60);
    await lock.acquire();
    const second = await client
      .lock('resource')
      .acquire()
      .catch((error: unknown) => error instanceof EtcdLockFailedError);
    await lock.release();
    const after = await client.lock('resource').do(async () => 'held');
    return [second, after];
  },
  watches: async (client) => {
    const watcher = await client.watch().prefix('w/').withPreviousKV().create();
    const seen: unknown[] = [];
    const all = new Promise<void>((resolve) => {
      watcher.on('put', (kv, previous) => seen.push(['put', kv.value.toString(), previous?.value.toString()]));
      watcher.on('delete', (kv, previous) => {
        seen.push(['delete', kv.key.toString(), previous?.value.toString()]);
        resolve();
      });
    });
    await client.put('w/1').value('a');
    await client.put('w/1').value('b');
    await client.delete().key('w/1');
    await all;
    await watcher.cancel();
    return seen;
  },
  elections: async (client) => {
    const election = client.election('boss', 60);
    const campaign = election.campaign('first');
    await new Promise<void>((resolve) => campaign.once('elected', resolve));
    const leader = await election.leader();
    await campaign.resign();
    return [leader, await election.leader()];
  },
  namespaces: async (client) => {
    const own = client.namespace('app/');
    await own.put('key').value('v');
    const lock = own.lock('held');
    await lock.acquire();
    await lock.release();
    return [await own.getAll().keys(), await client.get('app/key').string(), (await own.delete().all()).deleted];
  },
  'watches from the past, of some changes only': async (client) => {
    const { header } = await client.put('p/1').value('a');
    await client.delete().key('p/1');
    await client.put('p/2').value('b');
    const seen: string[] = [];
    // Not `create`: the events may come with the answer that it waits for.
    const watcher = client.watch().prefix('p/').only('put').startRevision(header.revision).watcher();
    await new Promise<void>((resolve) => {
      watcher.on('put', (kv) => {
        seen.push(kv.value.toString());
        if (seen.length === 2) resolve();
      });
    });
    await watcher.cancel();
    return seen;
  },
  maintenance: async (client) => {
    const { members } = await client.cluster.memberList({});
    const { isLearner } = await client.maintenance.status();
    const { alarms } = await client.maintenance.alarm({ action: 'Get', memberID: '0', alarm: 'None' });
    return [members.length, isLearner, alarms];
  },
  'users and roles': async (client) => {
    const role = await client.role('reader').create();
    await role.grant({ permission: 'Read', range: Range.prefix('text') });
    const user = await client.user('ann').create('secret');
    await user.addRole(role);
    const root = await client.user('root').create('root');
    await client.role('root').create();
    await root.addRole('root');
    await client.auth.authEnable();
    const as = (username: string, password: string) =>
      new Etcd3({ hosts: `http://${hosts.get(client)}`, auth: { username, password } });
    const [ann, wrong, admin] = [as('ann', 'secret'), as('ann', 'wrong'), as('root', 'root')];
    const said = [
      await attempt(ann.get('text').string()),
      await attempt(ann.get('other').string()),
      await attempt(ann.put('text').value('x').exec()),
      await attempt(wrong.get('text').string()),
      await attempt(client.get('text').string()),
      (await admin.getUsers()).map(({ name }) => name),
      (await admin.role('reader').permissions()).map(({ permission, range }) => [permission, range.start, range.end]),
    ];
    await admin.auth.authDisable();
    await client.user('root').delete();
    for (const each of [ann, wrong, admin]) each.close();
    return said;
  },
  errors: async (client) =>
    Promise.all(
      [
        client.get('text').revision(1000).string(),
        client.put('').value('x'),
        client.put('text').value('x').lease(99),
        client.auth.authEnable(),
      ].map(attempt),
    ),
};

for (const [name, scenario] of Object.entries(scenarios)) {
  t.test(name, async (t) => {
    const [ours, theirs] = await Promise.all(clients.map(scenario));
    t.same(ours, theirs);
    t.not(theirs, undefined);
  });
}
