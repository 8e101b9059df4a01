import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { isRunning } from '../../../daemon/lib/processes.ts';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { createCa, issue } from '../../../daemon/transport/tls/certificate.ts';
import { deployment, service, tlsSecret } from '../../harness/manifests.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';
import { startPebble } from './pebble.ts';

/** Ingresses and LoadBalancer Services of one node, asked with curl from its network namespace. */
requireRoot();
t.setTimeout(300_000);
t.jobs = 1;

const pool = '10.77.255.10-10.77.255.11';
const node = createTestNode(t, `--load-balancer-pool=${pool}`);
const { namespace } = node;

/** Says its name whatever the path. */
const script = `mkdir -p /srv/www && hostname > /srv/www/index.html && echo E404:/srv/www/index.html > /srv/httpd.conf &&
  exec httpd -f -p 8080 -h /srv/www -c /srv/httpd.conf`;
const container = {
  command: ['sh', '-c', script],
  ports: [{ name: 'http', containerPort: 8080 }],
  readinessProbe: { httpGet: { path: '/', port: 'http' }, periodSeconds: 1 },
};
const ports = [{ name: 'http', port: 80, targetPort: 'http' }];
const app = (name: string) => [deployment(name, { container }), service(name, { ports })];

const ingress = `
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: shop }
spec:
  tls: [{ hosts: [shop.example], secretName: shop }]
  rules:
    - host: shop.example
      http:
        paths:
          - { path: /, pathType: Prefix, backend: { service: { name: one, port: { number: 80 } } } }
          - { path: /two, pathType: Prefix, backend: { service: { name: two, port: { name: http } } } }
          - { path: /two/exact, pathType: Exact, backend: { service: { name: one, port: { number: 80 } } } }
    - host: '*.shop.example'
      http:
        paths: [{ path: /, pathType: Prefix, backend: { service: { name: two, port: { number: 80 } } } }]
    - host: broken.example
      http:
        paths: [{ path: /, pathType: Prefix, backend: { service: { name: nobody, port: { number: 80 } } } }]
`;

const curl = (...args: string[]): Promise<string> =>
  namespace.exec(['curl', '-sS', '--max-time', '5', '-w', '\n%{http_code}', ...args]);
const get = (host: string, path: string): Promise<string> =>
  curl('-H', `Host: ${host}`, `http://${namespace.address}${path}`);
const haproxyPid = (): string => readFileSync(join(node.runDir, 'ingress/haproxy.pid'), 'utf8').trim();

/** HAProxy empties the file and writes it, and may serve before that. */
const anotherHaproxy = (before: string) => eventually('another HAProxy', () => !['', before].includes(haproxyPid()));

await t.test('nothing runs until there is an Ingress', async (t) => {
  await node.start();
  await eventually('the class', async () =>
    /balsa \(default\) +balsa\.io\/haproxy/.test(await node.kubectl(['get', 'ingressclass'])),
  );
  t.notOk(readdirSync(node.runDir).includes('ingress'));
  await node.apply(...app('one'), ...app('two'));
  for (const name of ['one', 'two']) await node.kubectl(['rollout', 'status', `deployment/${name}`, '--timeout=90s']);
});

await t.test('hosts and paths lead where the rules say', async (t) => {
  await node.apply(ingress);
  await eventually('the first answer', async () => /one-[\s\S]*200$/.test(await get('shop.example', '/')));
  t.match(await get('shop.example', '/other/path?q=1'), /one-/);
  t.match(await get('SHOP.example:80', '/two'), /two-/);
  t.match(await get('shop.example', '/two/below'), /two-/);
  t.match(await get('shop.example', '/twofold'), /one-/, 'a prefix matches whole elements');
  t.match(await get('shop.example', '/two/exact'), /one-/);
  t.match(await get('deep.shop.example', '/'), /two-[\s\S]*200$/);
  t.match(await get('too.deep.shop.example', '/'), /404$/, 'a wildcard is one label');
  t.match(await get('unknown.example', '/'), /404$/);
  t.match(await get('broken.example', '/'), /503$/);
});

await t.test('the default class was filled in, the status has the address, and events say what is wrong', async (t) => {
  await eventually('the address', async () =>
    (await node.kubectl(['get', 'ingress', 'shop'])).includes(`${namespace.address} `),
  );
  t.match(await node.kubectl(['get', 'ingress', 'shop']), /shop +balsa +/);
  const described = () => node.kubectl(['describe', 'ingress', 'shop']);
  await eventuallyMatches(t, described, /Warning +ServiceNotFound .*service default\/nobody does not exist/);
  await eventuallyMatches(t, described, /Warning +InvalidTLSSecret .*default\/shop/);
});

await t.test("a new cluster serves the class traefik, also to pods under Traefik's name", async (t) => {
  const annotation = '--annotation=traefik.ingress.kubernetes.io/router.priority=5';
  const create = ['create', 'ingress', 'k3s', '--class=traefik', '--rule=k3s.example/*=two:80'];
  await node.kubectl(create);
  const wget = ['timeout', '5', 'wget', '-qO-', '--header', 'Host: k3s.example', 'http://traefik.kube-system.svc/'];
  await eventuallyMatches(t, () => node.kubectl(['exec', 'deployment/one', '--', ...wget]), /two-/);
  await t.rejects(
    node.kubectl([...create.with(2, 'warned'), annotation, '--dry-run=server', '--warnings-as-errors']),
    /does not honour .*router.priority.*ingress-controller=traefik/,
  );
  await node.kubectl(['delete', 'ingress', 'k3s']);
});

await t.test('TLS with the certificate of the secret', async (t) => {
  const now = new Date();
  const authority = await createCa('test', now);
  const subject = { commonName: 'shop.example', names: ['shop.example'], usages: ['server'], days: 1 } as const;
  await node.apply(tlsSecret('shop', await issue(authority, subject, now)));
  await namespace.exec(['tee', join(node.directory, 'ca.crt')], { input: authority.cert });
  const secure = (...args: string[]): Promise<string> =>
    curl('--cacert', join(node.directory, 'ca.crt'), '--resolve', `shop.example:443:${namespace.address}`, ...args);
  await eventually('an answer over TLS', async () => /one-[\s\S]*200$/.test(await secure('https://shop.example/')));
  t.match(await secure('--http2', '-w', ' HTTP/%{http_version}', 'https://shop.example/'), /HTTP\/2$/);
  const [directory = ''] = readdirSync(join(node.dataDir, 'ingress'));
  for (const file of readdirSync(join(node.dataDir, 'ingress', directory)))
    t.equal(statSync(join(node.dataDir, 'ingress', directory, file)).mode & 0o777, 0o600, file);
});

await t.test('endpoints change without another process', async (t) => {
  const before = haproxyPid();
  await node.kubectl(['scale', 'deployment/one', '--replicas=3']);
  await node.kubectl(['rollout', 'status', 'deployment/one', '--timeout=90s']);
  const answers = new Set<string>();
  await eventually('three pods answer', async () => {
    answers.add((await get('shop.example', '/')).match(/one-[\w-]+/)?.[0] ?? 'none');
    return answers.size === 3;
  });
  await node.kubectl(['scale', 'deployment/one', '--replicas=1']);
  await eventually('one is left', async () => {
    const left = new Set<string>();
    for (let i = 0; i < 6; i++) left.add((await get('shop.example', '/')).match(/one-[\w-]+/)?.[0] ?? 'none');
    return left.size === 1 && !left.has('none');
  });
  t.equal(haproxyPid(), before);
});

await t.test('no request is lost when the rules change', async (t) => {
  const before = haproxyPid();
  let going = true;
  const codes = new Map<string, number>();
  const load = (async () => {
    while (going) {
      const code = (await get('shop.example', '/').catch((error: Error) => error.message)).trim().split('\n').at(-1);
      codes.set(code ?? '', (codes.get(code ?? '') ?? 0) + 1);
    }
  })();
  // A new timeout needs a reload, and a new path does not.
  await node.kubectl(['annotate', 'ingress', 'shop', 'nginx.ingress.kubernetes.io/proxy-read-timeout=90']);
  await node.apply(ingress.replace('path: /two,', 'path: /second,'));
  await eventually('the new rule', async () => /two-/.test(await get('shop.example', '/second')));
  going = false;
  await load;
  await anotherHaproxy(before);
  t.same([...codes.keys()], ['200']);
});

await t.test('a killed HAProxy is started again', async (t) => {
  const before = haproxyPid();
  process.kill(Number(before), 'SIGKILL');
  await eventually('an answer', async () => /one-[\s\S]*200$/.test(await get('shop.example', '/')));
  t.ok(await anotherHaproxy(before));
});

await t.test('a killed daemon leaves HAProxy serving, and the next one takes over from it', async (t) => {
  const before = haproxyPid();
  await node.kill();
  t.match(await get('shop.example', '/'), /one-[\s\S]*200$/);
  await node.start();
  await anotherHaproxy(before);
  t.match(await get('shop.example', '/'), /one-[\s\S]*200$/);
  await eventually('the old one gone', async () => !existsSync(`/proc/${before}`));
});

await t.test('metrics and health are at a local port', async (t) => {
  t.match(await curl('http://127.0.0.1:10254/metrics'), /haproxy_frontend_http_requests_total/);
  t.match(await curl('http://127.0.0.1:10254/healthz'), /200$/);
});

const balancer = (name: string, loadBalancerIP?: string) =>
  service(name, { type: 'LoadBalancer', selector: { app: 'one' }, ports, loadBalancerIP });
const external = (name: string): Promise<string> =>
  node.kubectl(['get', 'service', name, '-o', 'jsonpath={.status.loadBalancer.ingress[*].ip}']);

await t.test('LoadBalancer Services get addresses of the pool, and the node answers for them', async (t) => {
  await node.apply(balancer('wish', '10.77.255.11'));
  await eventually('the address wished for', async () => (await external('wish')) === '10.77.255.11');
  await node.apply(balancer('any'));
  await eventually('the other address', async () => (await external('any')) === '10.77.255.10');
  for (const address of ['10.77.255.10', '10.77.255.11']) {
    await eventually(`${address} on the link`, async () =>
      (await namespace.exec(['ip', 'addr', 'show', 'dev', 'eth0'])).includes(`${address}/32`),
    );
    await eventually('an answer', async () => /one-[\s\S]*200$/.test(await curl(`http://${address}/`)));
  }
  await eventuallyMatches(
    t,
    () => node.kubectl(['describe', 'service', 'any']),
    /Normal +EnsuredLoadBalancer .*Ensured load balancer/,
  );
});

await t.test('the pool is finite, and what is given back is given away', async (t) => {
  await node.apply(balancer('late'));
  await eventually('the event', async () =>
    /Warning +SyncLoadBalancerFailed .*no address of the pool is free/.test(
      await node.kubectl(['describe', 'service', 'late']),
    ),
  );
  t.match(await node.kubectl(['get', 'service', 'late']), /LoadBalancer .*<pending>/);
  await node.kubectl(['delete', 'service', 'wish']);
  await eventually('the address', async () => (await external('late')) === '10.77.255.11');
  await node.kubectl(['patch', 'service', 'late', '-p', '{"spec":{"type":"ClusterIP"}}']);
  await eventually(
    'the address withdrawn',
    async () => !(await namespace.exec(['ip', 'addr', 'show', 'dev', 'eth0'])).includes('10.77.255.11'),
  );
  t.equal(await external('late'), '');
});

await t.test('a node that serves no Ingress any more ends the HAProxy of its last run', async (t) => {
  const pid = Number(haproxyPid());
  t.match(readFileSync(`/proc/${pid}/status`, 'utf8'), /^CapEff:\s+0+$/m, 'it has no privileges');
  t.equal(await node.stop(), 0);
  t.ok(isRunning(pid));
  await node.start(90_000, ['--ingress-http-port=0', '--ingress-https-port=0']);
  t.notOk(isRunning(pid));
  await node.stop();
});

await t.test('the ACME options get an Ingress its certificate', async (t) => {
  const { address } = namespace;
  const pebble = await startPebble(t, { directory: node.directory, address, enter: (words) => namespace.enter(words) });
  await node.start(90_000, [
    `--acme-server=${pebble.url}`,
    `--acme-ca-file=${pebble.caFile}`,
    '--acme-email=admin@shop.example',
  ]);
  const rule = '--rule=auto.example/*=one:80,tls=auto';
  await node.kubectl(['create', 'ingress', 'auto', rule, '--annotation=kubernetes.io/tls-acme=true']);
  const verified = () =>
    curl('--cacert', pebble.rootFile, '--resolve', `auto.example:443:${address}`, 'https://auto.example/');
  await eventuallyMatches(t, verified, /one-[\s\S]*200$/);
  await node.kubectl(['delete', 'ingress', 'auto']);
  await node.stop();
});

await t.test('the options reach HAProxy and the leader', async (t) => {
  const log = join(node.directory, 'access.log');
  await node.start(90_000, [
    `--ingress-trusted-proxies=${namespace.address}`,
    '--ingress-proxy-protocol=true',
    `--ingress-access-log=${log}`,
    '--ingress-nginx-class=true',
    '--ingress-exclusive-hosts=true',
    '--ingress-traefik-class=false',
    '--ingress-redirect-https=true',
    '--ingress-default-certificate=default/shop',
  ]);
  const headers = ['-H', 'Host: shop.example', '-H', 'X-Forwarded-For: 192.0.2.1', '-H', 'X-Forwarded-Proto: https'];
  await eventuallyMatches(
    t,
    () => curl('--haproxy-protocol', ...headers, `http://${namespace.address}/`),
    /one-[\s\S]*200$/,
  );
  await eventuallyMatches(t, () => readFileSync(log, 'utf8'), /^192\.0\.2\.1 .* 200 /m);
  await eventuallyMatches(t, () => node.kubectl(['get', 'ingressclass', 'nginx']), /balsa\.io\/haproxy/);
  const record = ['get', '-n', 'kube-system', 'configmap/balsa-ingress-hosts', '-o', 'yaml'];
  await eventuallyMatches(t, () => node.kubectl(record), /exclusive: "true"/);
  await eventuallyMatches(t, () => curl('--haproxy-protocol', `http://${namespace.address}/`), /308$/);
  const certificate = ['--haproxy-protocol', '-k', '-w', '%{certs}', `https://${namespace.address}/`];
  await eventuallyMatches(t, () => curl(...certificate), /Subject:CN ?= ?shop\.example/);
  t.notMatch(await node.kubectl(['get', 'ingressclass', 'balsa', '-o', 'yaml']), /traefik/);
});

await t.test('without Ingresses HAProxy ends, and so does the node', async (t) => {
  const pid = haproxyPid();
  await node.kubectl(['delete', 'ingress', 'shop']);
  await eventually('no HAProxy', async () => !existsSync(`/proc/${pid}`));
  await eventually('its keys are removed', () => readdirSync(join(node.dataDir, 'ingress')).length === 0);
  t.equal(await node.stop(), 0);
});
