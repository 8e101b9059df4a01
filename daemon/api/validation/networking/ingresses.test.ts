import t from 'tap';
import { create, update, updateStatus } from '../testing/rules.ts';

const service = { name: 'web', port: { number: 80 } };
const routed = (path: object) => ({ spec: { rules: [{ http: { paths: [path] } }] } });
const refused = (path: object) => create('ingresses', routed(path));
const at = 'spec.rules[0].http.paths[0]';

t.test('backends and paths', async (t) => {
  t.same(refused({ pathType: 'Prefix', path: '/', backend: { service } }), []);
  t.same(refused({ path: '/' }), [`${at}.pathType: Required value: pathType must be specified`]);
  t.same(refused({ pathType: 'Prefix', path: 'a' }), [
    `${at}.path: Invalid value: "a": must be an absolute path`,
    `${at}.backend: Invalid value: "": resource or service backend is required`,
  ]);
  t.same(refused({ pathType: 'Prefix', path: '/', backend: { resource: { kind: 'a/b', name: '' } } }), [
    `${at}.backend.resource.kind: Invalid value: "a/b": may not contain '/'`,
    `${at}.backend.resource.name: Required value`,
  ]);
});

t.test('updates', async (t) => {
  const ingress = routed({ pathType: 'Prefix', path: '/', backend: { service } });
  t.same(update('ingresses', ingress, ingress), []);
  t.same(update('ingresses', ingress, routed({ pathType: 'Prefix', path: '/' })), [
    `${at}.backend: Invalid value: "": resource or service backend is required`,
  ]);
});

t.test('classes', async (t) => {
  const refusal = (controller: string) => create('ingressclasses', { spec: { controller } });
  t.same(refusal('example.com/a'), []);
  t.same(refusal('example.com'), [
    'spec.controller: Invalid value: "example.com": must be a domain-prefixed path (such as "acme.io/foo")',
  ]);
  t.match(refusal('example.com/a b'), [/^spec\.controller: Invalid value: "a b": Invalid path \(regex used for/]);
});

t.test('where an ingress can be reached', async (t) => {
  const status = (ingress: object) => ({ loadBalancer: { ingress: [ingress] } });
  const ingress = routed({ pathType: 'Prefix', path: '/', backend: { service } });
  const refusal = (from: object, to: object) => updateStatus('ingresses', ingress, status(from), status(to));
  t.same(refusal({}, { ip: '10.0.0.1' }), []);
  t.match(refusal({}, { ip: '10.0.0.01' }), [/^status\.loadBalancer\.ingress\[0\]\.ip: Invalid value: "10\.0\.0\.01"/]);
  t.same(refusal({ ip: '10.0.0.01' }, { ip: '10.0.0.01' }), []);
  t.same(refusal({}, { hostname: '10.0.0.1' }), [
    'status.loadBalancer.ingress[0].hostname: Invalid value: "10.0.0.1": must be a DNS name, not an IP address',
  ]);
});
