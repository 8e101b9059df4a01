import fs from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { beforeFileCall, failWith } from '../../lib/testing/file-faults.ts';
import { hostDns, podDns } from './dns.ts';

t.test("the node's resolv.conf may be missing, but not unreadable", async (t) => {
  const directory = t.testdir({ stub: 'nameserver 127.0.0.53\n', unreadable: {} });
  const [missing, stub, unreadable] = [
    join(directory, 'missing'),
    join(directory, 'stub'),
    join(directory, 'unreadable'),
  ];
  t.same((await hostDns(missing, missing)).servers, []);
  t.same((await hostDns(stub, missing)).servers, ['127.0.0.53']);
  await t.rejects(hostDns(unreadable, missing), /cannot read the node's .*unreadable: EISDIR/);
  await t.rejects(hostDns(stub, unreadable), /cannot read the node's/);
});

t.test("dnsPolicy Default reaches a resolver on the node's loopback interface through the cluster DNS", async (t) => {
  const host = { servers: ['127.0.0.11'], searches: ['lan'], options: ['ndots:0'] };
  const cluster = { servers: ['10.96.0.10'], domain: 'cluster.local' };
  const inheriting = pod('a', { dnsPolicy: 'Default' });
  t.same(podDns(inheriting, cluster, host), { ...host, servers: ['10.96.0.10'] });
  t.same(podDns(pod('a', { hostNetwork: true }), cluster, host), host);
  t.same(podDns(inheriting, { ...cluster, resolvConf: '/chosen' }, host), host);
  t.same(podDns(inheriting, { ...cluster, servers: [] }, host), host);
});

t.test("the node's resolv.conf is read off the main thread, because its disk may hang", async (t) => {
  const file = join(t.testdir({ 'resolv.conf': 'nameserver 192.0.2.1\n' }), 'resolv.conf');
  beforeFileCall(t, fs, 'readFileSync', failWith('EWOULDBLOCK', file));
  t.same((await hostDns(file)).servers, ['192.0.2.1']);
});

t.test("a resolver's address with a zone is inherited only in the host's network", async (t) => {
  const cluster = { servers: ['10.96.0.10'], domain: 'cluster.local' };
  const inherited = (spec: object, ...servers: string[]) =>
    podDns(pod('a', { dnsPolicy: 'Default', ...spec }), cluster, { servers, searches: [], options: [] }).servers;
  t.same(inherited({}, 'fe80::1%3', '192.0.2.1'), ['192.0.2.1']);
  t.same(inherited({}, 'fe80::1%eth0'), ['10.96.0.10']);
  t.same(inherited({ hostNetwork: true }, 'fe80::1%3'), ['fe80::1%3']);
});
