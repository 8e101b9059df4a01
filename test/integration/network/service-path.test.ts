import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { pino } from 'pino';
import t from 'tap';
import { endpointslices, namespaces, nodes, services } from '../../../daemon/apimachinery/types/resources.ts';
import { FakeClient } from '../../../daemon/client/testing/fake-client.ts';
import { startDns } from '../../../daemon/dns/dns.ts';
import { keepDnsService } from '../../../daemon/dns/dns-service.ts';
import { removePortSharing } from '../../../daemon/dns/port-sharing.ts';
import { Responder, stopResponder } from '../../../daemon/dns/responder.ts';
import { frame, question } from '../../../daemon/dns/testing/test-dns.ts';
import { apiMetricsText } from '../../../daemon/lib/metrics/metrics.ts';
import { nativeProgram } from '../../../daemon/lib/native-addon.ts';
import { runProgram } from '../../../daemon/lib/run-program.ts';
import { eventually, eventuallyMatches, lastAnswer } from '../../../daemon/lib/testing/eventually.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { removeNetwork } from '../../../daemon/network/network.ts';
import { removeProxyRules, startProxy } from '../../../daemon/proxy/proxy.ts';
import { runCommand } from '../../harness/commands.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { type ServiceFixture, serviceOf, sliceOf } from './lab/fixtures.ts';
import { Lab, nodeIp, podCidr, run, sh } from './lab/lab.ts';

const logger = pino({ level: process.env['BALSA_LOG_LEVEL'] ?? 'silent' }, pino.destination(2));
const dnsIp = '10.96.0.10';

/** What `nslookup` in a namespace says of a name; empty: the node's. */
async function lookUp(namespace: string, name: string, type = 'a'): Promise<string> {
  const command = ['busybox', 'nslookup', `-type=${type}`, name, dnsIp];
  const [file = '', ...args] = namespace === '' ? command : ['ip', 'netns', 'exec', namespace, ...command];
  const { stdout, stderr } = await runCommand(file, args, { timeout: 10_000 });
  return stdout + stderr;
}

async function get(url: string): Promise<{ status: number; body: string }> {
  const response = await fetch(url);
  return { status: response.status, body: await response.text() };
}

if (inPrivateNetwork(t, import.meta.url)) {
  const lab = await Lab.create(3);
  const client = new FakeClient();
  await client.create(namespaces, { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'default' }, spec: {} });
  await client.create(nodes, { apiVersion: 'v1', kind: 'Node', metadata: { name: 'node0' }, spec: {} });
  const web: ServiceFixture = {
    name: 'web',
    spec: {
      clusterIP: '10.96.1.1',
      clusterIPs: ['10.96.1.1'],
      type: 'LoadBalancer',
      externalTrafficPolicy: 'Local',
      healthCheckNodePort: 31_999,
      ports: [{ name: 'http', port: 80, protocol: 'TCP', nodePort: 30_080 }],
    },
    pods: [0, 1],
  };
  await client.create(services, serviceOf(web));
  const slice = await client.create(endpointslices, sliceOf(web));

  const proxyOptions = { client, nodeName: 'node0', nodeIps: [nodeIp], clusterPodCidr: podCidr, logger };
  const health = { host: '127.0.0.1', port: 10_256 };
  const nodePortCidrs = ['127.0.0.0/8', `${nodeIp}/32`];
  const proxy = await startProxy({ ...proxyOptions, backend: 'auto', nodePortCidrs, health });
  const runDir = temporaryDirectory(t);
  const dnsOptions = {
    client,
    runDir,
    listen: { host: dnsIp, port: 53 },
    clusterDomain: 'cluster.local',
    upstreams: [],
    logger,
  };
  let dns = await startDns(dnsOptions);
  t.teardown(async () => {
    await Promise.all([proxy.stop(), dns.stop(), lab.stop()]);
    await stopResponder(runDir);
  });
  await Promise.all([proxy.synced, dns.listening, dns.synced]);

  await t.test('a Service in the API is served, and follows its endpoints', async (t) => {
    t.same(await lab.pods[2]!.whoAnswers('10.96.1.1', 80), ['pod0', 'pod1']);
    await client.update(endpointslices, { ...slice, endpoints: sliceOf({ ...web, pods: [2] }).endpoints! });
    const names = await lastAnswer(
      () => lab.node.whoAnswers('10.96.1.1', 80, 8),
      (answer) => answer.join() === 'pod2',
    );
    t.same(names, ['pod2']);
  });

  await t.test('conntrack accepts a stray segment, and remembers a half-closed connection for an hour', async (t) => {
    const read = (name: string) => Number(readFileSync(`/proc/sys/net/netfilter/nf_conntrack_tcp_${name}`, 'utf8'));
    t.strictSame(['be_liberal', 'timeout_close_wait', 'timeout_established'].map(read), [1, 3600, 86_400]);
  });

  await t.test('an address outside --nodeport-addresses has neither node ports nor health checks', async (t) => {
    t.same(await lab.node.request('10.244.0.1', 30_080), { error: 'ECONNREFUSED' });
    t.equal((await get(`http://${nodeIp}:31999/`)).status, 200);
    // The server listens on all addresses, and hangs up on the others.
    const failure = await get('http://10.244.0.1:31999/').catch(({ cause }) => cause.code);
    t.match(failure, /^(UND_ERR_SOCKET|ECONNRESET|EPIPE)$/);
  });

  await t.test('health: the proxy on 10256, the Service on its own port', async (t) => {
    const { status, body } = await get('http://127.0.0.1:10256/healthz');
    t.equal(status, 200);
    t.match(JSON.parse(body), { lastUpdated: String, currentTime: String, nodeEligible: true });
    const check = await lastAnswer(
      () => get('http://127.0.0.1:31999/'),
      (answer) => JSON.parse(answer.body).localEndpoints === 1,
    );
    t.equal(check.status, 200);
    t.same(JSON.parse(check.body), {
      service: { namespace: 'default', name: 'web' },
      localEndpoints: 1,
      serviceProxyHealthy: true,
    });
    const node = await client.get(nodes, { name: 'node0' });
    const taint = { key: 'ToBeDeletedByClusterAutoscaler', effect: 'NoSchedule' };
    await client.update(nodes, { ...node, spec: { taints: [taint] } });
    const leaving = await lastAnswer(
      () => get('http://127.0.0.1:10256/healthz'),
      (answer) => answer.status === 503,
    );
    t.equal(leaving.status, 503);
    t.equal((await get('http://127.0.0.1:10256/livez')).status, 200);
  });

  await t.test('names are answered to the node and to pods, over UDP and TCP', async (t) => {
    for (const namespace of ['', 'bn-pod0']) {
      t.match(await lookUp(namespace, 'web.default.svc.cluster.local'), /Address: 10\.96\.1\.1/);
      t.match(await lookUp(namespace, 'nothing.default.svc.cluster.local'), /NXDOMAIN/);
      t.match(
        await lookUp(namespace, '_http._tcp.web.default.svc.cluster.local', 'srv'),
        /web\.default\.svc\.cluster\.local/,
      );
    }
    t.match(await lookUp('bn-pod0', '1.1.96.10.in-addr.arpa', 'ptr'), /web\.default\.svc\.cluster\.local/);
    t.ok((await lab.pods[0]!.request(dnsIp, 53, { timeout: 200 })).error !== 'ECONNREFUSED', 'TCP is open');
    await client.delete(services, { namespace: 'default', name: 'web' });
    await eventuallyMatches(t, () => lookUp('', 'web.default.svc.cluster.local'), /NXDOMAIN/);
  });

  await t.test('port 53 is shared with other DNS servers, whichever starts first', async (t) => {
    const query = frame(question('cluster.local', 'SOA'));
    const clusterDnsAnswers = async (when: string) => {
      for (const namespace of ['', 'bn-pod0']) {
        t.match(await lookUp(namespace, 'cluster.local', 'soa'), /hostmaster/, `${when}, over UDP`);
        const enter = namespace === '' ? [] : [`--net=/run/netns/${namespace}`];
        const { stdout } = await runProgram('nsenter', [...enter, 'busybox', 'nc', dnsIp, '53'], {
          input: query,
          timeoutMs: 20_000,
        });
        t.match(stdout, /hostmaster/, `${when}, over TCP`);
      }
    };
    const otherServerIs = async (name: string) => {
      for (const protocol of ['UDP', 'TCP'] as const)
        t.same(await lab.outside.whoAnswers(nodeIp, 53, 1, { protocol }), [name], protocol);
    };

    await dns.stop();
    const program = nativeProgram('balsa-dns');
    const earlier = new Responder({ ...dnsOptions, program, domain: 'cluster.local', onLost: () => {} });
    await earlier.ensure(53);
    earlier.release();
    await clusterDnsAnswers('on port 53, as an earlier release listens');
    dns = await startDns(dnsOptions);
    await dns.listening;
    await eventually('that responder has left port 53', () => run('ss', '-Hlntu', 'sport', '53') === '');

    for (const protocol of ['UDP', 'TCP'] as const) await lab.node.listen(53, protocol, '0.0.0.0');
    await clusterDnsAnswers('beside a server on all addresses');
    await dns.stop();
    await stopResponder(runDir);
    await removePortSharing();
    dns = await startDns(dnsOptions);
    await Promise.all([dns.listening, dns.synced]);
    await clusterDnsAnswers('after that server');
    await otherServerIs('node');

    // As the CNI plug-in portmap and Docker publish a port.
    for (const chain of ['PREROUTING', 'OUTPUT'])
      for (const protocol of ['udp', 'tcp'])
        sh(
          `iptables -t nat -I ${chain} -p ${protocol} --dport 53 -m addrtype --dst-type LOCAL -j DNAT --to ${Lab.podIp(1)}:8080`,
        );
    await clusterDnsAnswers('beside a host port');
    await otherServerIs('pod1');

    sh('iptables -A INPUT -p udp ! --dport 53 -i pod0 -j DROP; iptables -A INPUT -p tcp ! --dport 53 -i pod0 -j DROP');
    await clusterDnsAnswers('behind a firewall that opens only port 53');
    sh('iptables -F INPUT; iptables -t nat -F');

    sh('nft list table ip balsa-dns | nft --check -f -');
    run('nft', 'flush', 'table', 'ip', 'balsa-dns');
    await eventually('the rules are back', () => run('nft', 'list', 'table', 'ip', 'balsa-dns').includes('dnat'));
    await clusterDnsAnswers('after a flush');
  });

  await t.test('the DNS Service is there for users to see', async (t) => {
    const leader = keepDnsService(client, dnsIp, logger);
    t.teardown(() => leader.stop());
    const service = await eventually('the leader has made it', () =>
      client.get(services, { namespace: 'kube-system', name: 'kube-dns' }),
    );
    t.match(service.spec, { clusterIP: dnsIp, ports: [{ name: 'dns' }, { name: 'dns-tcp' }, { name: 'metrics' }] });
  });

  await t.test('metrics have the names dashboards know', async (t) => {
    t.same(await get('http://127.0.0.1:10249/proxyMode'), { status: 200, body: 'nftables' });
    const { body: text } = await get('http://127.0.0.1:10249/metrics');
    const { body: ofDns } = await get(`http://${dnsIp}:9153/metrics`);
    t.match(ofDns, /^coredns_dns_requests_total/m);
    t.match(ofDns, /^coredns_dns_request_duration_seconds_count/m);
    t.notMatch(ofDns, /^(?!coredns_|process_|#|$)/m, 'each port shows its own component');
    t.notMatch(text, /^(?!kubeproxy_|process_|#|$)/m);
    for (const family of [/^coredns_dns_requests_total/m, /^kubeproxy_sync_proxy_rules/m])
      t.match(await apiMetricsText(), family, 'the API shows them too');
    for (const name of [
      'kubeproxy_sync_proxy_rules_duration_seconds_count',
      'kubeproxy_sync_proxy_rules_last_timestamp_seconds',
      'kubeproxy_network_programming_duration_seconds_count',
    ]) {
      t.match(text, new RegExp(`^${name}`, 'm'));
    }
  });

  await t.test('rules that another program takes away come back', async (t) => {
    const again = { name: 'again', spec: { clusterIP: '10.96.1.2' }, pods: [1] };
    const whoAnswers = () =>
      lastAnswer(
        () => lab.node.whoAnswers('10.96.1.2', 80, 1, { timeout: 200 }),
        (answer) => answer.join() === 'pod1',
      );
    await client.create(services, serviceOf(again));
    await client.create(endpointslices, sliceOf(again));
    await whoAnswers();
    run('nft', 'flush', 'ruleset');
    await client.create(services, serviceOf({ ...web, name: 'third', spec: { clusterIP: '10.96.1.3' } }));
    t.same(await whoAnswers(), ['pod1']);
  });

  await t.test('cluster IPs are routed one by one, from the address that the node has at this start', async (t) => {
    await proxy.stop();
    t.match(run('ip', 'route', 'show', '10.96.1.2'), `dev balsa-services proto 98 scope link src ${nodeIp}`);
    run('ip', 'address', 'add', '192.0.2.2/24', 'dev', 'uplink');
    await client.delete(services, { namespace: 'default', name: 'third' });
    const nodeIps = ['192.0.2.2'];
    const moved = await startProxy({ ...proxyOptions, nodeIps, backend: 'auto', health: null, metricsServer: null });
    await moved.synced;
    await moved.stop();
    t.match(run('ip', 'route', 'show', 'proto', '98'), /^10\.96\.1\.2 dev balsa-services .*src 192\.0\.2\.2\s*$/);
  });

  await t.test('the rules stay when the proxy stops, and go when asked', async (t) => {
    await proxy.stop();
    t.same(await lab.node.whoAnswers('10.96.1.2', 80, 2), ['pod1']);
    await dns.stop();
    await removeProxyRules(logger);
    await removeNetwork(logger);
    await removePortSharing();
    t.equal(run('nft', 'list', 'ruleset'), '');
    t.notMatch(run('ip', 'link'), /balsa/);
  });

  await t.test('a taken port is not the end', async (t) => {
    const blocker = createServer();
    blocker.listen(10_256, '127.0.0.1');
    await once(blocker, 'listening');
    const second = await startProxy({ ...proxyOptions, backend: 'nftables', health });
    await second.synced;
    await second.stop();
    blocker.close();
    t.pass();
  });
}
