import { join } from 'node:path';
import * as fc from 'fast-check';
import t from 'tap';
import { proxyServiceKey } from '../../../daemon/apimachinery/balsa/ingress-service.ts';
import { traefikController } from '../../../daemon/apimachinery/balsa/traefik.ts';
import { traefikPrefix } from '../../../daemon/apimachinery/balsa/traefik-annotations.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { seed } from '../../../daemon/lib/testing/seed.ts';
import { startServer } from '../../bench/common/processes.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { isFullRun } from '../../harness/short-form.ts';
import { ask, backendOf, nodeAddress, type Request, ruleOf, startLab, until } from './lab.ts';

const traefik = join(fetched.traefik(), 'bin/traefik');
const hosts = 20 + 5 * Number(process.env['BALSA_TEST_ROUNDS'] ?? (isFullRun ? 40 : 1));
const nginx = 'nginx.ingress.kubernetes.io/';
const setting = /balsactl config set ingress-controller=traefik$/;

/** The Ingresses of k3s users, and the cluster's settings for the proxy. */
if (inPrivateNetwork(t, import.meta.url)) {
  const lab = await startLab(t);
  const { admin } = lab;
  let count = 1000;
  const router = (values: Record<string, string | undefined>) =>
    Object.fromEntries(Object.entries(values).map(([name, value = '']) => [`${traefikPrefix}router.${name}`, value]));
  /** `url` is a host and a path. Returns the name. */
  const create = async (
    url: string,
    annotations = {},
    { pathType = 'Prefix', service = 'a', port = 80, namespace = 'default', ...spec } = {},
  ): Promise<string> => {
    const name = `ingress-${count++}`;
    await admin.create(resources.ingresses, {
      metadata: { namespace, name, annotations: { 'kubernetes.io/ingress.class': 'traefik', ...annotations } },
      spec: { rules: [ruleOf(url, service, { pathType, port })], ...spec },
    });
    return name;
  };
  const ofBalsa = { 'kubernetes.io/ingress.class': 'balsa' };
  const applied = async (): Promise<void> => {
    const host = `mark-${count}`;
    await create(host, ofBalsa);
    await until(host, async () => (await ask(host, { tls: true })).by === 'a');
  };
  /** Over HTTP, then over HTTPS. */
  const both = async (url: string, options?: Request): Promise<string> =>
    `${(await ask(url, options)).by} ${(await ask(url, { ...options, tls: true })).by}`;
  const expectAll = async (t, wanted: Record<string, string>): Promise<void> => {
    for (const [url, text] of Object.entries(wanted)) t.equal(await both(url), text, url);
  };
  const addressOf = async (name: string) =>
    (await admin.get(resources.ingresses, { namespace: 'default', name })).status?.loadBalancer?.ingress?.[0]?.ip;
  const alias = async () =>
    (await admin.get(resources.services, proxyServiceKey)).metadata.annotations?.['balsa.io/stands-in-for'];
  const start = async (settings): Promise<void> => {
    await lab.start({ sources: ['ingress'], settings });
    await until('the class', async () => (await admin.list(resources.ingressclasses)).items.length > 0);
  };
  const tlsService = async (name: string, port: object, annotations = {}, speaks = 'https'): Promise<void> => {
    await lab.service(name, { speaks });
    const key = { namespace: 'default', name };
    await lab.mergePatch(resources.services, key, { metadata: { annotations }, spec: { ports: [port] } });
    const named = [{ op: 'add', path: '/ports/0/name', value: port.name ?? '' }];
    await admin.patch(resources.endpointslices, key, named, { type: 'json' });
  };

  for (const name of ['a', 'b']) await lab.service(name);
  await lab.service('c', { namespace: 'other' });
  await tlsService('named', { name: 'https-web', port: 80 });
  await tlsService('numbered', { port: 443 });
  await tlsService('scheme', { port: 80 }, { [`${traefikPrefix}service.serversscheme`]: 'https' });
  await tlsService('clear', { port: 443 }, { [`${traefikPrefix}service.serversscheme`]: 'http' }, 'http');
  await start({});
  const early = await create('early');

  await t.test('without the setting, only an Ingress for websecure alone changes', async (t) => {
    await create('old-secure', { ...ofBalsa, ...router({ entrypoints: 'websecure', tls: 'true' }) });
    await create('old-secure', ofBalsa, { service: 'b' });
    await create('old-web', { ...ofBalsa, ...router({ entrypoints: 'web' }) });
    await create('old-tls', { ...ofBalsa, ...router({ tls: 'true' }) });
    const unknown = await create('old-lan', { ...ofBalsa, ...router({ entrypoints: 'lan' }) });
    await create('old-guard', ofBalsa);
    const guard = { [`${nginx}whitelist-source-range`]: '192.0.2.1', ...router({ entryPoints: 'websecure' }) };
    await create('old-guard/admin', { ...ofBalsa, ...guard });
    await applied();
    await expectAll(t, {
      early: '404 404',
      'old-secure': '308 a',
      'old-web': 'a a',
      'old-tls': 'a a',
      'old-lan': 'a a',
      'old-guard/admin': '403 403',
    });
    t.match(await lab.event(unknown, 'UnsupportedAnnotation'), setting);
    t.same([await addressOf(early), await alias()], [undefined, undefined]);
  });

  await t.test('the Service of the proxy has the nodes that serve as its endpoints', async (t) => {
    const labelSelector = `kubernetes.io/service-name=${proxyServiceKey.name}`;
    const slice = async () => (await admin.list(resources.endpointslices, { labelSelector })).items[0];
    t.match(await until('the endpoints', slice), {
      ports: [
        { name: 'web', port: 80 },
        { name: 'websecure', port: 443 },
      ],
      endpoints: [{ addresses: [nodeAddress], hints: { forNodes: [{ name: 'one' }] } }],
    });
    await lab.mergePatch(resources.services, proxyServiceKey, { spec: { type: 'NodePort' } });
    await start({ traefikClass: true });
    t.equal(await until('the alias', alias), 'traefik');
    t.equal((await admin.get(resources.services, proxyServiceKey)).spec.type, 'NodePort', "the user's change stays");
    t.equal(await until('the address', () => addressOf(early)), nodeAddress);
  });

  await t.test(`generated Ingresses send requests where Traefik does: seed ${seed}`, async (t) => {
    const { constantFrom: oneOf } = fc;
    const rule = (path: fc.Arbitrary<string>) =>
      fc.record({
        path,
        pathType: oneOf('Prefix', 'ImplementationSpecific', 'Exact'),
        service: oneOf('a', 'b', 'c', 'named', 'numbered', 'scheme', 'clear'),
        tls: oneOf(undefined, undefined, 'true', 'false'),
        pathmatcher: oneOf(undefined, undefined, 'Path', 'PathPrefix'),
        leftover: oneOf({}, { [`${nginx}rewrite-target`]: '/x' }, { [`${nginx}force-ssl-redirect`]: 'true' }),
      });
    const entrypoints = oneOf(undefined, 'web', 'websecure', 'web,websecure', 'websecure, web', 'lan', 'lan,websecure');
    const site = fc.tuple(entrypoints, rule(oneOf('/', '/a')), rule(oneOf('/a/bcdefgh', '/bcdefgh')));
    const sites = await fc.sample(site, { seed, numRuns: hosts });
    for (const [index, [entrypoints, ...rules]] of sites.entries())
      for (const { path, pathType, service, pathmatcher, leftover } of rules) {
        const values = Object.entries({ entrypoints, tls: rules[0].tls, pathmatcher }).filter(([, value]) => value);
        const annotations = { ...router(Object.fromEntries(values)), ...leftover };
        const port = ['numbered', 'clear'].includes(service) ? 443 : 80;
        const namespace = service === 'c' ? 'other' : 'default';
        await create(`site-${index}${path}`, annotations, { pathType, service, port, namespace });
      }
    await create('last');
    const flags = [
      '--providers.kubernetesingress',
      '--global.checknewversion=false',
      '--global.sendanonymoususage=false',
      '--serverstransport.insecureskipverify=true',
      '--entrypoints.web.address=:8000',
      '--entrypoints.websecure.address=:8443',
      '--entrypoints.websecure.http.tls=true',
    ];
    const command = [`KUBECONFIG=${lab.kubeconfig}`, traefik, ...flags];
    const real = await startServer('env', command, lab.directory, 'traefik');
    t.teardown(() => real.stop());
    await applied();
    await until('Traefik', async () => (await ask('last', { port: 8000 }).catch(() => undefined))?.by === 'a');
    await until('its TLS', async () => (await ask('last', { port: 8443, tls: true })).by === 'a');
    const upstreamOf = async (url: string, options: Request): Promise<string> => {
      const { seen } = await ask(url, options);
      return seen ? `${seen.by} ${seen.url}` : 'none';
    };
    const wrong: string[] = [];
    let served = 0;
    for (const [index, objects] of sites.entries())
      for (const tls of [false, true])
        await Promise.all(
          ['/', '/a', '/ab', '/a/bcdefgh', '/a/bcdefghi', '/bcdefgh/c'].map(async (path) => {
            const url = `site-${index}${path}`;
            const [ours, theirs] = [
              await upstreamOf(url, { tls }),
              await upstreamOf(url, { tls, port: tls ? 8443 : 8000 }),
            ];
            served += Number(theirs !== 'none');
            if (ours !== theirs) wrong.push(`${JSON.stringify(objects)} ${tls} ${path}: ${ours}, not ${theirs}`);
          }),
        );
    t.same(wrong, []);
    t.ok(served > hosts, `Traefik served ${served} requests`);
  });

  await t.test('entry points, guards, default backends and hosts of several namespaces', async (t) => {
    const redirect = await create('pair', router({ entrypoints: 'web', middlewares: 'redirect@kubernetescrd' }));
    await create('pair', router({ entrypoints: 'websecure' }), { service: 'b' });
    await create('inner');
    await create('inner/lan', router({ entrypoints: 'web' }), { service: 'b' });
    await create('inner/guarded', { [`${nginx}whitelist-source-range`]: '192.0.2.1' });
    await create('inner/[0-9]+$', router({ pathmatcher: 'PathRegexp' }), {
      pathType: 'ImplementationSpecific',
      service: 'b',
    });
    await create('options', router({ 'tls.options': 'mtls@kubernetescrd' }));
    await create('typo', router({ entrypoint: 'websecure' }));
    const resolver = await create('resolver', router({ 'tls.certresolver': 'acme' }));
    const ignored = await create('partial/app', {}, { defaultBackend: backendOf('b') });
    await create('/hostless', {}, { service: 'b' });
    await create('private', { 'balsa.io/share-hosts-with': 'nobody' });
    await create('own', { ...ofBalsa, ...router({ entrypoints: 'web' }) });
    for (const host of ['private', 'own']) await create(`${host}/login`, {}, { namespace: 'other', service: 'c' });
    await applied();
    await expectAll(t, {
      pair: '403 b',
      'inner/lan': 'b 404',
      'inner/guarded': '403 403',
      'inner/item/7': 'b b',
      options: '403 403',
      typo: '403 403',
      resolver: '308 a',
      'old-lan': '403 403',
      partial: '404 404',
      'partial/hostless': 'b b',
      'private/login': 'a a',
      'own/login': 'a 404',
    });
    t.match(await lab.event(redirect, 'RouteClosed'), setting);
    t.match(await lab.event(resolver, 'UnsupportedAnnotation'), setting);
    await lab.event(ignored, 'DefaultBackendIgnored');
  });

  await t.test('a host without paths redirects, or has an event', async (t) => {
    await create(
      '',
      { ...ofBalsa, [`${nginx}permanent-redirect`]: 'https://new$request_uri' },
      { rules: [{ host: 'moved' }] },
    );
    const empty = await create('', ofBalsa, { rules: [{ host: 'empty' }] });
    await applied();
    t.match(await ask('moved/a?b'), { status: 301, headers: { location: 'https://new/a?b' } });
    await lab.event(empty, 'NoPaths');
  });

  await t.test('the default certificate, and the redirect of all HTTP', async (t) => {
    const certificateOf = async (host: string) => (await ask(host, { tls: true })).certificate;
    await lab.tlsSecret('default', 'wild', '*.wild.test');
    await create('a.wild.test', {}, { tls: [{ hosts: ['a.wild.test'], secretName: 'wild' }] });
    await create('b.wild.test', {}, { namespace: 'other', service: 'c' });
    const challenge = 'old-secure/.well-known/acme-challenge/token';
    await create(
      challenge,
      { [`${nginx}whitelist-source-range`]: '0.0.0.0/0,::/0' },
      { service: 'b', pathType: 'Exact' },
    );
    await applied();
    t.same([await both('a.wild.test'), await certificateOf('b.wild.test')], ['a a', '*.wild.test']);
    await start({ traefikClass: true, redirectHttps: true, defaultCertificate: 'other/fallback' });
    await lab.event('balsa', 'InvalidTLSSecret', /other\/fallback does not exist/);
    await lab.tlsSecret('other', 'fallback', 'fallback.test');
    await until('the certificate', async () => (await certificateOf('early')) === 'fallback.test');
    t.equal(await certificateOf('a.wild.test'), '*.wild.test');
    await expectAll(t, { early: '308 a', unknown: '308 404', partial: '308 404', [challenge]: 'b b' });
    t.equal((await ask('early/a?b')).headers.location, 'https://early/a?b');
  });

  await t.test("Traefik's own IngressClass takes the class back", async (t) => {
    await admin.create(resources.ingressclasses, {
      metadata: { name: 'traefik' },
      spec: { controller: traefikController },
    });
    await until('no address and no alias', async () => !(await addressOf(early)) && !(await alias()));
    await applied();
    t.equal((await ask('early', { tls: true })).status, 404);
  });
}
