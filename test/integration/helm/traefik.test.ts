// The switch between the built-in proxy and Traefik, with the real helm and stand-ins for the two charts.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { parse } from 'yaml';
import { unlessNotFound } from '../../../daemon/apimachinery/api-error.ts';
import { helmchartconfigs, helmcharts } from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import { traefikController, traefikCrdKey, traefikKey } from '../../../daemon/apimachinery/balsa/traefik.ts';
import { controllerName, isOurs } from '../../../daemon/apimachinery/ingress-class.ts';
import * as r from '../../../daemon/apimachinery/types/resources.ts';
import { guardsIgnoredByTraefik } from '../../../daemon/ingress/annotations.ts';
import { createOwnClass, publishSettings } from '../../../daemon/ingress/ingress-classes.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { eventuallyWithin } from '../../../daemon/lib/testing/eventually.ts';
import { chartVersion } from '../../../daemon/traefik/charts.ts';
import { TraefikSwitch } from '../../../daemon/traefik/traefik-switch.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { demoChart } from './charts.ts';
import { key, startHelmLab } from './lab.ts';

requireRoot();
t.setTimeout(300_000);
const setting = { isChosen: false, ignoredGuards: guardsIgnoredByTraefik };
let running: TraefikSwitch | undefined;
const lab = await startHelmLab(t, 0, { settings: { traefik: setting } });
t.teardown(() => running?.stop());
const { client } = lab;

const crd = (group: string, kind: string, version: string): string => `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: ${kind.toLowerCase()}s.${group}
  annotations: {api-approved.kubernetes.io: unapproved}
spec:
  group: ${group}
  scope: Namespaced
  names: {kind: ${kind}, plural: ${kind.toLowerCase()}s}
  versions: [{name: ${version}, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
`;
const gatewayCrd = (kind: string): string => crd('gateway.networking.k8s.io', kind, 'v1');
const standIns = {
  'traefik-crd': {
    'templates/routes.yaml': crd('traefik.io', 'IngressRoute', 'v1alpha1'),
    'templates/gateway-standard-install.yaml': `${gatewayCrd('HTTPRoute')}---${gatewayCrd('GRPCRoute')}`,
  },
  traefik: {
    'templates/traefik.yaml': `
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: traefik, annotations: {ingressclass.kubernetes.io/is-default-class: "true"}}
spec: {controller: ${traefikController}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: traefik}
spec:
  selector: {matchLabels: {app: traefik}}
  template:
    metadata: {labels: {app: traefik}}
    spec: {containers: [{name: traefik, image: traefik, args: {{ toJson .Values.additionalArguments }} }]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: traefik
  {{- if not .Values.unkept }}
  annotations: {helm.sh/resource-policy: keep}
  {{- end }}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
`,
  },
};
mkdirSync(join(lab.staticDirectory, 'charts'), { recursive: true });
const provide = (name: string, archive: Buffer | string): void =>
  writeFileSync(join(lab.staticDirectory, `charts/${name}-${chartVersion}.tgz`), archive);
// With a file there, nothing is downloaded.
provide('traefik-crd', demoChart('1.0.0', standIns['traefik-crd']));
provide('traefik', 'not an archive');

async function choose(controller: string): Promise<void> {
  await running?.stop();
  setting.isChosen = controller === 'traefik';
  running = new TraefikSwitch({
    client,
    isChosen: setting.isChosen,
    hasBuiltIn: true,
    sharesNodePorts: true,
    servesTraefikClass: false,
    hasAcme: true,
    pollMs: { busy: 50, idle: 50 },
    logger: createLogger('traefik', process.env['BALSA_LOG_LEVEL'] ?? 'silent'),
  });
}
const until = eventuallyWithin(60_000, 50);
const reports = (pattern: RegExp) =>
  until(String(pattern), () => {
    const problem = running.problem() ?? 'none';
    if (!pattern.test(problem)) throw new Error(problem);
    return true;
  });
const classes = async () => (await client.list(r.ingressclasses)).items;
const controllerOfOurClass = async () =>
  (await classes()).find(({ metadata }) => metadata.name === 'balsa')?.spec.controller;
const isBuiltIn = async (name: string) => isOurs(await client.get(r.ingresses, key(name)), await classes());
const chart = (chartKey = traefikKey) => unlessNotFound(client.get(helmcharts, chartKey));
const createIngress = (name: string, annotations = {}, ingressClassName = undefined) =>
  client.create(r.ingresses, {
    metadata: { ...key(name), annotations },
    spec: { ingressClassName, rules: [{ host: `${name}.test` }] },
  });
async function configure(values: object): Promise<void> {
  await lab.apply('traefik', { values }, { resource: helmchartconfigs, namespace: 'kube-system' });
  await until('the upgrade', async () => {
    const { values: rendered } = (await lab.rendered('traefik', 'kube-system')).data;
    return Object.entries(values).every(([name, value]) => rendered.includes(`"${name}":${JSON.stringify(value)}`));
  });
}
const routes = {
  ...helmcharts,
  group: 'traefik.io',
  version: 'v1alpha1',
  resource: 'ingressroutes',
  kind: 'IngressRoute',
};
const allowList = { 'nginx.ingress.kubernetes.io/whitelist-source-range': '192.0.2.0/24' };
await createOwnClass(client, [], {});

await t.test("without the setting, helm is told of it, and sees no API of Traefik's", async (t) => {
  const route = '{apiVersion: traefik.io/v1alpha1, kind: IngressRoute, metadata: {name: a}}';
  const archive = join(lab.cluster.directory, 'route.tgz');
  writeFileSync(archive, demoChart('1.0.0', { 'templates/route.yaml': route }));
  await t.rejects(lab.helm('install', 'route', archive), /Warning: objects of traefik.io .*ingress-controller=traefik/);
  const ifServed = `{{ if .Capabilities.APIVersions.Has "traefik.io/v1alpha1" }}${route}{{ end }}`;
  const chartContent = demoChart('1.0.0', { 'templates/route.yaml': ifServed }).toString('base64');
  t.match(await lab.deploy('optional', { chartContent }), /^Deployed/);
});

await t.test('a guard that Traefik would ignore stops the switch', async (t) => {
  await createIngress('site');
  await createIngress('guarded', allowList);
  const foreign = await client.patch(
    r.customresourcedefinitions,
    { name: 'httproutes.gateway.networking.k8s.io' },
    parse(gatewayCrd('HTTPRoute')),
    { type: 'apply', fieldManager: 'user' },
  );
  await choose('traefik');
  await reports(/waits: Traefik ignores the guard .*whitelist-source-range of the Ingress default\/guarded/);
  t.notOk(await chart());
  t.ok(await isBuiltIn('guarded'));
  await t.rejects(createIngress('later', allowList), /guards nothing/);
  await createIngress('elsewhere', allowList, 'nginx');
  await lab.outcome('traefik-crd', /^Deployed/, 'kube-system');
  const { metadata } = await client.get(r.customresourcedefinitions, foreign.metadata);
  t.same(metadata.annotations, foreign.metadata.annotations, "the user's Gateway API is left alone");
  t.ok(await client.get(r.customresourcedefinitions, { name: 'grpcroutes.gateway.networking.k8s.io' }));
  await client.delete(r.ingresses, key('guarded'));
});

await t.test('the built-in proxy serves until Traefik is ready', async (t) => {
  await reports(/not installed yet: helm install.*built-in proxy serves/);
  provide('traefik', demoChart('1.0.0', standIns.traefik));
  await until('the install', () => {
    lab.clock.advance(10_000);
    return /no ready pod/.test(running.problem());
  });
  await lab.outcome('traefik', /^Deployed/, 'kube-system');
  t.ok(await isBuiltIn('site'));
  await publishSettings(client, await classes(), { traefikClass: true });
  await createIngress('explicit', {}, 'traefik');
  t.ok(await isBuiltIn('explicit'), "the chart's class does not count yet");
  await publishSettings(client, await classes(), {});
  const status = { replicas: 1, readyReplicas: 1 };
  await client.patch(r.deployments, traefikKey, { status }, { type: 'merge', subresource: 'status' });
  await reports(/^none$/);
  t.equal(await controllerOfOurClass(), traefikController);
  t.notOk(await isBuiltIn('site'));
  t.match(await lab.values('traefik', 'kube-system'), { priorityClassName: 'system-cluster-critical' });
  t.equal((await createIngress('defaulted')).spec.ingressClassName, 'traefik');
  await createIngress('acme', { 'kubernetes.io/tls-acme': 'true' });
  await reports(/--acme-email renews no certificate.*default\/acme/);
});

await t.test('values for earlier charts reach the keys that they have moved to', async (t) => {
  const valuesContent = `
    globalArguments: [--a]
    additionalArguments: [--b]
    certResolvers: {le: {tlsChallenge: yes}}
    ports:
      web: {redirectTo: websecure, expose: true}
      websecure: {tls: {certResolver: old, options: strict}, http: {tls: {certResolver: le}}, middlewares: [auth@file]}`;
  await lab.apply('traefik', { valuesContent }, { resource: helmchartconfigs, namespace: 'kube-system' });
  await until('the upgrade', async () => (await lab.values('traefik', 'kube-system')).ports);
  t.has(await lab.values('traefik', 'kube-system'), {
    additionalArguments: ['--a', '--b'],
    certificatesResolvers: { le: { acme: { tlsChallenge: true } } },
    ports: {
      web: { expose: { default: true }, http: { redirections: { entryPoint: { to: 'websecure', scheme: 'https' } } } },
      websecure: { http: { tls: { certResolver: 'le', options: 'strict' }, middlewares: ['auth@file'] } },
    },
  });
});

await t.test('the way back loses no guard and no data', async (t) => {
  const spec = { routes: [{ match: 'Host(`site.test`) && PathPrefix(`/admin`)', middlewares: [{ name: 'auth' }] }] };
  await client.create(routes, {
    apiVersion: 'traefik.io/v1alpha1',
    kind: 'IngressRoute',
    metadata: key('admin'),
    spec,
  });
  await configure({ unkept: true, additionalArguments: ['--entryPoints.web.http.middlewares=auth@file'] });
  await lab.outcome('traefik', /^Deployed/, 'kube-system');
  await choose('balsa');
  await reports(/middlewares=auth@file may guard.*IngressRoute default\/admin may guard.*would delete a claim/);
  await t.rejects(createIngress('later', allowList), /guards nothing/);
  const claim = await client.get(r.persistentvolumeclaims, traefikKey);
  await configure({ unkept: false });
  await lab.mergePatch(routes, key('admin'), { spec: { routes: [{ match: 'Host(`other.test`)' }] } });
  await until('our class', async () => (await controllerOfOurClass()) === controllerName);
  t.notOk(await chart());
  t.notOk(await unlessNotFound(client.get(r.deployments, traefikKey)));
  t.same((await client.get(r.persistentvolumeclaims, traefikKey)).metadata.uid, claim.metadata.uid);
  t.notOk((await client.get(r.persistentvolumeclaims, traefikKey)).metadata.deletionTimestamp);
  t.ok(await chart(traefikCrdKey));
  t.ok(await client.get(routes, key('admin')));
  t.same([await isBuiltIn('site'), await isBuiltIn('defaulted'), await isBuiltIn('explicit')], [true, true, false]);
  t.equal((await createIngress('later', allowList)).spec.ingressClassName, 'balsa');
  await client.delete(r.ingresses, key('later'));
});

await t.test("the user's own HelmChart is neither changed nor deleted", async (t) => {
  const chartContent = demoChart('2.0.0').toString('base64');
  await lab.deploy('traefik', { chartContent }, 'kube-system');
  await choose('traefik');
  await until("Traefik's class", async () => (await controllerOfOurClass()) === traefikController);
  await choose('balsa');
  await reports(/the HelmChart kube-system\/traefik is your own/);
  t.same((await chart()).spec, { chartContent });
  await lab.remove('traefik', 'kube-system');
  await until('our class', async () => (await controllerOfOurClass()) === controllerName);
});
