import dns from 'node:dns/promises';
import { syncBuiltinESMExports } from 'node:module';
import { setImmediate as tick } from 'node:timers/promises';
import t from 'tap';
import { createLogger } from '../lib/logger.ts';
import { ExternalNames } from './external-names.ts';

t.test("names that hang hold one of the host resolver's threads, and only while they are in use", async (t) => {
  const lookups = new Map<string, (found: object[]) => void>();
  const unknown = () => Promise.reject(new Error('unknown'));
  Object.assign(dns.Resolver.prototype, { resolve4: unknown, resolve6: unknown });
  Object.assign(dns, { lookup: (name) => new Promise((resolve) => lookups.set(name, resolve)) });
  syncBuiltinESMExports();
  const logger = createLogger('test', 'silent');
  const names = new ExternalNames({ logger, clusterDns: '127.0.0.1', clusterDomain: 'cluster.local', changed() {} });
  t.teardown(() => names.follow(new Set()));

  void names.follow(new Set(['a.example', 'b.example', 'c.example']));
  await tick();
  t.same([...lookups.keys()], ['a.example']);
  await names.follow(new Set(['c.example']));
  lookups.get('a.example')([]);
  await tick();
  t.same([...lookups.keys()], ['a.example', 'c.example']);
  lookups.get('c.example')([{ address: '192.0.2.1', family: 4 }]);
  await tick();
  t.same(names.get('c.example').addresses, ['192.0.2.1']);
});
