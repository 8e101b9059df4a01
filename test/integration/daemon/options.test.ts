// Options that other tests leave at their defaults, given to one real node.
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { exportJWK, SignJWT } from 'jose';
import t from 'tap';
import { newCa, servingCertificate } from '../../../daemon/api/testing/certificates.ts';
import { writeKubeconfig } from '../../../daemon/client/kubeconfig.ts';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { demoPod, object, service } from '../../harness/manifests.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { createTestNode, eventually } from '../../harness/test-node.ts';
import { cniBinDir } from '../network/lab/cni.ts';

if (inPrivateNetwork(t, import.meta.url)) {
  const node = createTestNode(t);
  const inNode = (...command: string[]) => node.namespace.exec(command);
  const file = (name: string, text = '') => {
    writeFileSync(join(node.directory, name), text);
    return join(node.directory, name);
  };

  // One server in this process is the OIDC issuer and both webhooks. The node reaches it over a link of its own.
  const ip = (words: string) => execFileSync('ip', words.split(' '));
  ip(`link add issuer up type veth peer name issuer netns ${node.namespace.name}`);
  ip('address add 192.0.2.1/30 dev issuer');
  for (const words of [
    'address add 192.0.2.2/30 dev issuer',
    'link set issuer up',
    'address add fd77::5/64 dev eth0 nodad',
  ])
    await inNode('ip', ...words.split(' '));
  const issuer = 'https://192.0.2.1';
  const authority = newCa('issuer');
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const keys = [await exportJWK(publicKey)];
  const server = createServer(servingCertificate(authority, 'IP:192.0.2.1'), async (request, response) => {
    if (request.method === 'GET') return response.end(JSON.stringify({ issuer, jwks_uri: issuer, keys }));
    const review = await json(request);
    const { token, user } = review.spec;
    const status = { authenticated: token === 'hooked', user: { username: 'hook' }, allowed: user === 'hook' };
    response.end(JSON.stringify({ ...review, status }));
  });
  await once(server.listen(443, '192.0.2.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  const webhook = file('webhook', writeKubeconfig('hook', 'api', { server: issuer, ca: authority.cert }));

  const providers = [{ aescbc: { keys: [{ name: 'own', secret: Buffer.alloc(32, 1).toString('base64') }] } }];
  const encryption = {
    apiVersion: 'apiserver.config.k8s.io/v1',
    kind: 'EncryptionConfiguration',
    resources: [{ resources: ['secrets'], providers }],
  };
  const ports = [
    '--api-port=7001',
    '--kubelet-port=7002',
    '--store-client-port=7003',
    '--store-peer-port=7004',
    '--control-port=7005',
    '--api-relay-port=7007',
    '--proxy-health-port=7008',
    '--ingress-metrics-port=7009',
  ];
  await node.start(120_000, [
    ...ports,
    '--log-level=debug',
    '--tls-san=api.example',
    '--pod-cidr=10.244.0.0/16,fd00:10:244::/56',
    '--service-cidr=10.96.0.0/12,fd00:10:96::/112',
    '--node-ipv6=fd77::5',
    '--node-cidr-mask-size=26',
    '--node-port-range=20000-20000',
    '--nodeport-addresses=primary',
    '--load-balancer-extra-ip=192.0.2.2',
    `--ingress-bind-address=${node.namespace.address}`,
    '--cluster-domain=example.test',
    '--cluster-dns=10.96.0.53',
    `--cni-bin-dir=${cniCopy()}`,
    '--max-pods=7',
    '--offline-start=false',
    `--pod-logs-dir=${node.directory}/logs`,
    '--allowed-unsafe-sysctls=net.core.*',
    '--max-requests-inflight=4000',
    '--max-mutating-requests-inflight=2000',
    '--shutdown-delay-duration=1h',
    `--audit-policy-file=${file('policy', 'apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata, users: [robot]}]')}`,
    `--audit-log-path=${file('audit')}`,
    `--encryption-provider-config=${file('encryption', JSON.stringify(encryption))}`,
    '--anonymous-auth=false',
    `--token-auth-file=${file('tokens', 'static,robot,1,system:masters\n')}`,
    `--oidc-issuer-url=${issuer}`,
    '--oidc-client-id=cluster',
    `--oidc-ca-file=${file('ca', authority.cert)}`,
    '--oidc-username-claim=login',
    '--oidc-username-prefix=sso:',
    '--oidc-groups-claim=teams',
    '--oidc-groups-prefix=team:',
    '--oidc-required-claim=org=ours',
    '--oidc-signing-algs=ES256',
    `--authentication-token-webhook-config-file=${webhook}`,
    '--authorization-mode=Node,RBAC,Webhook',
    `--authorization-webhook-config-file=${webhook}`,
    '--default-not-ready-toleration-seconds=70',
    '--default-unreachable-toleration-seconds=80',
    '--node-status-update-frequency=1s',
    '--node-monitor-period=200ms',
    '--node-startup-grace-period=1s',
  ]);

  /** The plugins that pods need, and no other. */
  function cniCopy(): string {
    for (const name of ['ptp', 'host-local', 'portmap', 'loopback'])
      symlinkSync(join(cniBinDir, name), join(node.directory, name));
    return node.directory;
  }

  const api = `https://${node.namespace.address}:7001`;
  const curl = (path: string, token?: string, ...more: string[]) =>
    inNode('curl', '-sk', ...(token ? ['-H', `Authorization: Bearer ${token}`] : []), ...more, `${api}${path}`);
  const get = async (...what: string[]) => JSON.parse(await node.kubectl(['get', ...what, '-o', 'json']));

  await eventually('the default ServiceAccount', () => get('serviceaccount', 'default'));
  const securityContext = { sysctls: [{ name: 'net.core.somaxconn', value: '77' }] };
  const defaultBackend = { service: { name: 's', port: { number: 80 } } };
  await node.apply(
    demoPod('p', { securityContext }, { annotations: { 'kubernetes.io/egress-bandwidth': '1M' } }),
    service('s', { type: 'NodePort', selector: { app: 'p' } }),
    object('networking.k8s.io/v1', 'Ingress', 'i', { spec: { defaultBackend } }),
    object('v1', 'Node', 'silent', { spec: {} }),
  );

  await t.test('the times for a lost node', async (t) => {
    t.match((await get('pod', 'p')).spec.tolerations, [
      { key: 'node.kubernetes.io/not-ready', tolerationSeconds: 70 },
      { key: 'node.kubernetes.io/unreachable', tolerationSeconds: 80 },
    ]);

    let lastRenewal = 0;
    await eventually('two heartbeats closer together than by default', async () => {
      const { items } = await get('leases', '--namespace=kube-node-lease');
      const gapMs = Date.parse(items[0].spec.renewTime) - lastRenewal;
      lastRenewal += gapMs;
      return gapMs > 0 && gapMs < 8000;
    });
  });

  await t.test('listeners', async (t) => {
    for (const option of ports)
      await eventuallyMatches(t, () => inNode('ss', '-Hltn'), new RegExp(`:${option.slice(-4)} `));
    await eventuallyMatches(t, () => inNode('ss', '-Hltn'), new RegExp(` ${node.namespace.address}:80 `));
    const verified = ['--cacert', join(node.dataDir, 'pki/ca.crt'), '--connect-to', `::${node.namespace.address}:`];
    t.match(await inNode('curl', '-s', ...verified, 'https://api.example:7001/version'), 'Unauthorized');
  });

  await t.test('authentication, authorization and the audit log', async (t) => {
    const review = ['-HContent-Type: application/json', '-d{}'];
    const userOf = async (token?: string) => {
      const answer = JSON.parse(await curl('/apis/authentication.k8s.io/v1/selfsubjectreviews', token, ...review));
      return answer.status.userInfo ?? answer.code;
    };
    const idToken = (claims: object) =>
      new SignJWT({ iss: issuer, aud: 'cluster', login: 'ada', teams: ['ops'], org: 'ours', ...claims })
        .setProtectedHeader({ alg: 'ES256' })
        .setExpirationTime('1h')
        .sign(privateKey);
    t.equal(await userOf(), 401);
    t.match(await userOf('static'), { username: 'robot' });
    t.match(await userOf(await idToken({})), { username: 'sso:ada', groups: ['team:ops', 'system:authenticated'] });
    for (const claims of [{ org: 'theirs' }, { aud: 'other' }]) t.equal(await userOf(await idToken(claims)), 401);
    t.match(await curl('/api/v1/pods', 'hooked'), 'PodList');
    await eventuallyMatches(t, () => readFileSync(join(node.directory, 'audit'), 'utf8'), /"username":"robot"/);
    const seats = (await curl('/metrics', 'static')).match(/(?<=^apiserver_flowcontrol_nominal_limit_seats\S+ )\d+/gm);
    t.equal(Math.round(seats.reduce((sum, one) => sum + Number(one), 0) / 100), 60);
  });

  await t.test('the log and the store', async (t) => {
    await eventuallyMatches(t, () => readFileSync(node.log, 'utf8'), /"level":("debug"|20)/);
    await node.kubectl(['create', 'secret', 'generic', 's']);
    t.ok(await inNode('grep', '-rl', 'k8s:enc:aescbc:v1:own:', join(node.dataDir, 'store')));
  });

  await t.test('pods and their network', async (t) => {
    await node.kubectl(['wait', '--for=condition=Ready', 'pod/p', '--timeout=100s']);
    t.match(await get('node', node.name), {
      spec: { podCIDR: /\/26$/ },
      status: {
        capacity: { pods: '7' },
        addresses: [{ type: 'InternalIP' }, { address: 'fd77::5' }, { type: 'Hostname' }],
      },
    });
    t.equal((await get('service', 's')).spec.ports[0].nodePort, 20_000);
    const nodePortAt = (address: string) => inNode('curl', '-sS', '-m5', '--noproxy', '*', `http://${address}:20000`);
    await eventuallyMatches(t, () => nodePortAt(node.namespace.address), /hello from p/);
    await t.rejects(nodePortAt('192.0.2.2'), /curl: \(7\)/, "the node's other address has no node ports");
    const seen = await node.kubectl(['exec', 'p', '--', 'cat', '/etc/resolv.conf', '/proc/sys/net/core/somaxconn']);
    t.match(seen, /default\.svc\.example\.test.*nameserver 10\.96\.0\.53\n.*^77$/ms);
    t.match(readdirSync(join(node.directory, 'logs')), [/^default_p_/]);
    await eventuallyMatches(
      t,
      () => node.kubectl(['get', 'events']),
      /BandwidthNotLimited.*bandwidth is not installed in/,
    );
    t.notOk(existsSync(join(node.dataDir, 'checkpoint')));
  });

  await t.test('a LoadBalancer Service answers at the second interface', async (t) => {
    const spec = { type: 'LoadBalancer', allocateLoadBalancerNodePorts: false, selector: { app: 'p' } };
    await node.apply(service('lb', { ...spec, ports: [{ port: 8099, targetPort: 8080 }] }));
    const answer = async () => (await fetch('http://192.0.2.2:8099', { signal: AbortSignal.timeout(5000) })).text();
    await eventuallyMatches(t, answer, /hello from p/);
  });

  await t.test('a new node gets little time for its first heartbeat', async (t) => {
    const { metadata, status } = await eventually('it is given up', async () => {
      const silent = await get('node', 'silent');
      return silent.status.conditions?.[0]?.status === 'Unknown' && silent;
    });
    const waitedMs = Date.parse(status.conditions[0].lastTransitionTime) - Date.parse(metadata.creationTimestamp);
    t.ok(waitedMs < 60_000, 'less than the default');
  });

  await t.test('the API serves on while it is not ready', async (t) => {
    const stopped = node.stop();
    await eventuallyMatches(t, () => curl('/readyz', 'static'), /\[-\]shutdown failed/);
    t.match(await curl('/version', 'static'), 'gitVersion');
    await node.kill();
    await stopped;
  });
}
