import type { TLSSocket } from 'node:tls';
import { clientCertificate, newCa } from '../../../../daemon/api/testing/certificates.ts';
import type { Answer } from '../../../../daemon/api/testing/http.ts';
import { eventually } from '../../../harness/test-node.ts';
import { type Survey, startNeighbour, writeFile } from './survey.ts';

const group = 'extension.example.com';
const resources = [
  {
    name: 'things',
    singularName: 'thing',
    namespaced: true,
    kind: 'Thing',
    verbs: ['get', 'list'],
    shortNames: ['th'],
    categories: ['all'],
  },
  {
    name: 'things/scale',
    singularName: '',
    namespaced: true,
    group: 'autoscaling',
    version: 'v1',
    kind: 'Scale',
    verbs: ['get'],
  },
  { name: 'lone/status', singularName: '', namespaced: false, kind: 'Lone', verbs: ['get'] },
];
/** By version: the priority of its APIService. */
const versions = { v1: 1, v1beta1: 2, v2: 1, v3alpha1: 1 };
const ownHeaders = /^(connection|keep-alive|date|content-length|transfer-encoding|accept-encoding)$/;
const withoutOwn = (headers: object) =>
  Object.fromEntries(Object.entries(headers).filter(([name]) => !ownHeaders.test(name)));

/** An extension server: what it is told, what clients see of it, and what discovery says. */
export const aggregation: Survey = async (directory) => {
  const authority = newCa('extensions');
  const proxyClient = clientCertificate(authority, 'front-proxy-client');
  const extension = await startNeighbour(authority, ({ method, url = '', headers, socket }, body, response) => {
    const [, version, rest] = /^\/apis\/[^/]+\/(\w+)(.*)/.exec(url) ?? [];
    if (version === undefined) return response.writeHead(404).end();
    if (version === 'v3alpha1') return response.writeHead(500).end('no');
    if (rest === '')
      return { kind: 'APIResourceList', apiVersion: 'v1', groupVersion: `${group}/${version}`, resources };
    if (url.endsWith('moved')) return response.writeHead(302, { location: '/elsewhere' }).end();
    if (url.endsWith('refused'))
      return response.writeHead(418, { 'x-own': 'a', warning: '299 - "a"', 'cache-control': 'public' }).end('no');
    const peer = (socket as TLSSocket).getPeerCertificate().subject.CN;
    return { method, url, peer, headers: withoutOwn({ ...headers, host: undefined }), body };
  });
  return {
    settings: { proxyClient },
    flags: {
      'proxy-client-cert-file': writeFile(directory, 'proxy.crt', proxyClient.cert),
      'proxy-client-key-file': writeFile(directory, 'proxy.key', proxyClient.key),
    },
    stop: extension.stop,
    async visit({ admin, see }) {
      const services = '/apis/apiregistration.k8s.io/v1/apiservices';
      const spec = { type: 'ExternalName', externalName: '127.0.0.1' };
      await admin.post('/api/v1/namespaces/default/services', { metadata: { name: 'extension' }, spec });
      const service = { namespace: 'default', name: 'extension', port: extension.port };
      for (const [version, versionPriority] of Object.entries(versions)) {
        const name = `${version}.${group}`;
        await admin.post(services, {
          metadata: { name },
          spec: { group, version, versionPriority, groupPriorityMinimum: 17_700, insecureSkipTLSVerify: true, service },
        });
        const conditions = async () => (await admin.get(`${services}/${name}`)).body.status.conditions;
        await eventually(`${name} is checked`, async () => (await conditions()) !== undefined);
        see(`conditions of ${version}`, await conditions());
      }
      const accept = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
      const aggregated = async (): Promise<Answer['body'][]> => (await admin.get('/apis', { accept })).body.items;
      const own = async () => (await aggregated()).find(({ metadata }) => metadata.name === group);
      await eventually(
        'discovery has all',
        async () =>
          (await own())?.versions.filter(({ resources: found }: Answer['body']) => found?.length).length === 3,
      );
      see('aggregated discovery', await own());
      const around = (names: string[]) => names.slice(names.indexOf(group) - 1, names.indexOf(group) + 2);
      see('its place in aggregated discovery', around((await aggregated()).map(({ metadata }) => metadata.name)));
      see(
        'its place among the groups',
        around((await admin.get('/apis')).body.groups.map(({ name }: { name: string }) => name)),
      );
      const things = `/apis/${group}/v1/namespaces/default/things`;
      const sent = {
        'user-agent': 'test',
        'x-forwarded-for': '192.0.2.9',
        'x-remote-user': 'forged',
        'x-own': 'a',
        authorization: 'Bearer mine',
      };
      const impersonated = {
        'impersonate-user': 'u',
        'impersonate-uid': '1',
        'impersonate-group': 'system:masters',
        'impersonate-extra-a%2fb': 'c',
      };
      const asked: Readonly<Record<string, () => Promise<Answer>>> = {
        group: () => admin.get(`/apis/${group}`),
        version: () => admin.get(`/apis/${group}/v1`),
        'a version that is not available': () => admin.get(`/apis/${group}/v3alpha1/things`),
        'a read': () => admin.get(`${things}/a%2Fb?z=1&a=b+c`, sent),
        'a write': () => admin.post(things, { a: 1 }, impersonated),
        'without leave': () => admin.get(things, { 'impersonate-user': 'u' }),
        'a redirect': () => admin.get(`${things}/moved`),
        'a refusal': () => admin.get(`${things}/refused`),
      };
      for (const [title, ask] of Object.entries(asked)) {
        const { code, headers, body, text } = await ask();
        see(title, { code, headers: withoutOwn(headers), body: body ?? text });
      }
    },
  };
};
