import { connect, createServer } from 'node:net';
import t from 'tap';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { listenOnLoopback } from '../../../daemon/lib/testing/listen.ts';
import { ExternalStore } from '../../../daemon/store/external/external.ts';
import { storeContract } from '../../../daemon/store/testing/store-contract.ts';
import { startDebianCluster, startDebianEtcd } from '../../harness/debian-etcd.ts';
import { eventually } from '../../harness/test-node.ts';
import { freePlaces } from './members.ts';

// One suite, every store: here Debian's etcd 3.4, a fresh one for each test.

t.setTimeout(240_000);
await storeContract(t, async () => {
  const etcd = await startDebianEtcd();
  const store = new ExternalStore({ endpoints: [etcd.endpoint], logger: createLogger('test', 'error') });
  await store.connect();
  return {
    store,
    stop: async () => {
      await store.stop();
      await etcd.stop();
    },
  };
});

t.test('watches do not stay with a member that has lost its leader', async (t) => {
  const places = await freePlaces(2);
  const [[cutOff, other], healthy] = await Promise.all([startDebianCluster(places), startDebianEtcd()]);
  await other!.stop();
  await eventually('the loss', async () => !(await fetch(`http://${cutOff!.endpoint}/health`)).ok);
  const logger = createLogger('test', 'fatal');
  const stores = Array.from({ length: 4 }, () => {
    return new ExternalStore({ endpoints: [cutOff!.endpoint, healthy.endpoint], logger });
  });
  const writer = new ExternalStore({ endpoints: [healthy.endpoint], logger });
  const key = Buffer.from('key');
  const seen = stores.map(async (store) => {
    const { promise: event, resolve: tell } = Promise.withResolvers<string>();
    await store.watch({ key }, { onEvents: ([first]) => tell(String(first!.kv.value)), onCancel: () => {} });
    await writer.put({ key, value: Buffer.from('news') });
    return event;
  });
  t.same(new Set(await Promise.all(seen)), new Set(['news']));
  await Promise.all([...stores, writer].map((store) => store.stop()));
  await Promise.all([cutOff!.stop(), healthy.stop()]);
});

t.test('etcd sends a busy server megabytes without waiting to hear from it', async (t) => {
  const etcd = await startDebianEtcd();
  const value = Buffer.alloc(1 << 20);
  // Once the values begin to arrive, etcd gets no update of the HTTP/2 window, whose default is 64 KiB.
  const relay = createServer((server) => {
    const member = connect(Number(etcd.endpoint.split(':')[1]), '127.0.0.1');
    member.on('data', () => member.bytesRead > 16_384 && server.unpipe(member));
    server.pipe(member).pipe(server);
    for (const socket of [server, member]) socket.unref().on('error', () => server.destroy());
  }).unref();
  const port = await listenOnLoopback(relay);
  const endpoints = [`127.0.0.1:${port}`];
  const store = new ExternalStore({ endpoints, timeout: 60_000, logger: createLogger('test', 'error') });
  t.teardown(() => store.stop().finally(() => etcd.stop()));
  await store.connect();
  for (const key of 'abc') await store.put({ key: Buffer.from(key), value });
  const { kvs } = await store.range({ key: Buffer.from('a'), rangeEnd: Buffer.from('z') });
  t.same(
    kvs.map((kv) => kv.value.length),
    Array(3).fill(value.length),
  );
});
