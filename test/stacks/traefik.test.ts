// --ingress-controller on two nodes, with the real Traefik. BALSA_TEST_CHARTS names a directory with k3s's two charts.

import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { dockerArchive, tarOf } from '../../daemon/kubelet/testing/image-archives.ts';
import { eventuallyWithin } from '../../daemon/lib/testing/eventually.ts';
import { chartVersion, traefikImage } from '../../daemon/traefik/charts.ts';
import { bundled } from '../../scripts/archive/bundled.ts';
import { sha256OfFile } from '../../scripts/lib/sha256.ts';
import { joinFlags } from '../harness/cluster.ts';
import { sh } from '../harness/commands.ts';
import { fetched } from '../harness/fetched-programs.ts';
import { serverPair } from '../harness/server-pair.ts';
import { createTestNodes, requireRoot } from '../harness/test-node.ts';
import { helmDirectory } from '../integration/helm/charts.ts';

requireRoot();
t.setTimeout(1_200_000);
const charts = process.env['BALSA_TEST_CHARTS'];
if (!charts) throw new Error(`set BALSA_TEST_CHARTS to a directory with traefik-${chartVersion}.tgz and its CRD chart`);
for (const { source, package: name, sha256 } of Object.values(bundled.programs))
  if (source === 'chart')
    t.equal(sha256OfFile(join(charts, `${name}-${chartVersion}.tgz`)), sha256, `${name} is the pinned chart`);
process.env['PATH'] = `${helmDirectory}:${process.env['PATH']}`;
const [server, agent] = createTestNodes(t, 2);

async function imageArchive(): Promise<Buffer> {
  const program = join(fetched.traefik(), 'bin/traefik');
  // Even a static build may name the system's loader.
  const libraries = sh(`ldd /bin/sh "${program}" || true`).match(/\/lib\S+(?= \()/g) ?? [];
  const files = Object.fromEntries(libraries.map((path) => [path.slice(1), readFileSync(path)]));
  const name = `docker.io/${traefikImage.repository}:${traefikImage.tag}`;
  return tarOf(
    await dockerArchive({ name, files: { ...files, traefik: readFileSync(program) }, entrypoint: ['/traefik'] }),
  );
}

const until = eventuallyWithin(180_000, 500);
const kubectl = (words: string) => server.kubectl(words.split(' '));
const status = async () => (await server.balsactl('status')).stdout;
const toServer = ['--noproxy', '*', '--connect-to', `::${server.namespace.address}:`];
const curl = (from, host: string, scheme: string, ...args: string[]) =>
  from.namespace.exec(['curl', '-sk', '-m', '3', ...toServer, ...args, `${scheme}://${host}/`]);
const codeOf = (host: string, scheme = 'http', from = agent) =>
  curl(from, host, scheme, '-o', '/dev/null', '-w', '%{http_code}');
const answers = (code: string, host: string, scheme = 'http') =>
  until(`${scheme}://${host} answers ${code}`, async () => (await codeOf(host, scheme)) === code);

const routes = `
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: { name: agent-only }
spec: { ipAllowList: { sourceRange: [${agent.namespace.address}/32] } }
---
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: { name: route }
spec:
  entryPoints: [websecure]
  routes: [{ kind: Rule, match: 'Host("route.test")', middlewares: [{ name: agent-only }], services: [{ name: web, port: 80 }] }]
---
apiVersion: traefik.io/v1alpha1
kind: TLSStore
metadata: { name: default }
spec: { defaultCertificate: { secretName: fallback } }
`;
// The redirect has the form of chart 27.
const config = `
apiVersion: helm.cattle.io/v1
kind: HelmChartConfig
metadata: { name: traefik, namespace: kube-system }
spec:
  valuesContent: |
    global: { checkNewVersion: false }
    nodeSelector: { kubernetes.io/hostname: ${server.name} }
    persistence: { enabled: true }
    service: { spec: { externalTrafficPolicy: Local } }
    ports: { web: { redirectTo: { port: websecure } } }
`;

await server.start();
agent.configure('--role=agent', ...(await joinFlags(server)));
await agent.start();

await t.test('without the setting, kubectl and the manifests directory name it', async (t) => {
  await kubectl('create deployment web --image balsa.local/demo:v1');
  await kubectl('expose deployment web --port 80 --target-port 8080');
  await kubectl('create ingress site --rule site.test/*=web:80');
  await kubectl('create ingress k3s --class traefik --rule k3s.test/*=web:80');
  const apply = async (input: string) => (await server.tryKubectl(['apply', '-f', '-'], { input })).stderr;
  t.match(await apply(routes), /Warning: .*ingress-controller=traefik/);
  t.match(await apply(routes.replaceAll('traefik.io', 'traefik.containo.us')), /Warning: .*change apiVersion/);
  t.match(await apply(config), /Warning: .*ingress-controller=traefik/);
  writeFileSync(join(server.dataDir, 'manifests/routes.yaml'), routes);
  await until('the status', async () => /routes.yaml.*ingress-controller=traefik/.test(await status()));
  await answers('200', 'site.test');
});

await t.test('the sites stay up while Traefik has no image', async (t) => {
  mkdirSync(join(server.dataDir, 'static/charts'), { recursive: true });
  for (const name of ['traefik', 'traefik-crd'].map((chart) => `${chart}-${chartVersion}.tgz`))
    copyFileSync(join(charts, name), join(server.dataDir, 'static/charts', name));
  t.equal((await server.balsactl('config', 'set', 'ingress-controller=traefik')).code, 0);
  await until('the status', async () => /Traefik has no ready pod/.test(await status()));
  await kubectl('-n kube-system wait --for=condition=Ready helmchart/traefik --timeout=100s');
  t.same([await codeOf('site.test'), await codeOf('k3s.test')], ['200', '200']);
});

await t.test("Traefik serves the Ingresses and its own objects on the node's ports", async (t) => {
  const { cert, key } = await serverPair('fallback.test');
  const stringData = { 'tls.crt': cert, 'tls.key': key };
  await server.apply({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'fallback' },
    type: 'kubernetes.io/tls',
    stringData,
  });
  const image = join(server.directory, 'traefik.tar');
  writeFileSync(image, await imageArchive());
  t.equal((await server.balsactl('image', 'import', image, '--node', server.name)).code, 0);
  await kubectl('-n kube-system delete pod -l app.kubernetes.io/name=traefik');
  await answers('200', 'route.test', 'https');
  t.equal(await codeOf('route.test', 'https', server), '403', "the Middleware sees the client's address");
  t.match(await curl(agent, 'route.test', 'https', '-w', '%{certs}'), /fallback\.test/);
  await kubectl('create ingress later --rule later.test/*=web:80');
  for (const host of ['site.test', 'k3s.test', 'later.test']) await answers('200', host, 'https');
  t.equal(await codeOf('site.test'), '301');
  const wget = 'wget -S -O- --header Host:site.test http://traefik.kube-system.svc/';
  t.match((await server.tryKubectl(`exec deployment/web -- ${wget}`.split(' '))).stderr, /301 Moved/);
  await until('a healthy status', async () => (await server.balsactl('status')).code === 0);
});

await t.test("the way back keeps Traefik's objects and its claim", async (t) => {
  t.equal((await server.balsactl('config', 'set', 'ingress-controller=balsa')).code, 0);
  for (const host of ['site.test', 'k3s.test', 'later.test']) await answers('200', host);
  t.match(await kubectl('-n kube-system get pvc traefik'), /Bound/);
  t.match(await kubectl('get ingressroutes,middlewares,tlsstores'), /route.*agent-only.*default/s);
  t.equal(await kubectl('-n kube-system get deployments -o name'), '');
});
