import t from 'tap';
import type { Secret } from '../../apimachinery/types/core-v1.ts';
import { ingressclasses, ingresses, secrets } from '../../apimachinery/types/resources.ts';
import { serveApi } from '../testing/serve-api.ts';

t.test('a node that serves Ingresses reads the secrets that they name, and no others', async (t) => {
  const { server, client: admin } = await serveApi(t);
  const ingress = server.api.clientFor({
    name: 'system:serviceaccount:kube-system:balsa-ingress',
    groups: ['system:serviceaccounts', 'system:serviceaccounts:kube-system', 'system:authenticated'],
  });
  const secret = (name: string, type: string, data: Record<string, string>): Secret => ({
    metadata: { namespace: 'default', name },
    type,
    data,
  });
  await admin.create(secrets, secret('certificate', 'kubernetes.io/tls', { 'tls.crt': '', 'tls.key': '' }));
  await admin.create(secrets, secret('password', 'Opaque', { password: 'eA==' }));

  const read = async (name: string, namespace = 'default') =>
    (await ingress.list(secrets, { namespace, fieldSelector: `metadata.name=${name},type=kubernetes.io/tls` })).items;
  const refused = /can only list and watch, by name and type, the secrets that a served Ingress or Gateway names/;
  const serve = (name: string, ingressClassName: string) =>
    admin.create(ingresses, {
      metadata: { namespace: 'default', name },
      spec: {
        ingressClassName,
        tls: [{ secretName: 'certificate' }, { secretName: 'password' }],
        defaultBackend: { service: { name: 'web', port: { number: 80 } } },
      },
    });
  await admin.create(ingressclasses, { metadata: { name: 'balsa' }, spec: { controller: 'balsa.io/haproxy' } });
  await serve('elsewhere', 'nginx');
  await t.rejects(read('certificate'), refused, 'named by an Ingress of another controller');
  await serve('ours', 'balsa');
  t.equal((await read('certificate')).length, 1);
  t.same(await read('password'), [], 'named, but of another type');
  await t.rejects(read('certificate', 'kube-system'), refused);
  const readOpaque = () =>
    ingress.list(secrets, { namespace: 'default', fieldSelector: 'metadata.name=password,type=Opaque' });
  await t.rejects(readOpaque(), refused, 'named as a certificate only');
  const annotations = {
    'nginx.ingress.kubernetes.io/auth-type': 'basic',
    'nginx.ingress.kubernetes.io/auth-secret': 'password',
  };
  const guard = (name: string) =>
    admin.patch(ingresses, { namespace: 'default', name }, { metadata: { annotations } }, { type: 'merge' });
  await guard('elsewhere');
  await t.rejects(readOpaque(), refused);
  await guard('ours');
  t.equal((await readOpaque()).items.length, 1, 'the passwords of a served Ingress');
  await t.rejects(ingress.list(secrets, { fieldSelector: 'type=kubernetes.io/tls' }), refused);
  await t.rejects(ingress.list(secrets), refused);
  await t.rejects(ingress.list(secrets, { fieldSelector: 'type!=kubernetes.io/tls' }), refused);
  await t.rejects(ingress.get(secrets, { namespace: 'default', name: 'certificate' }), refused);
  await t.rejects(ingress.delete(secrets, { namespace: 'default', name: 'certificate' }), refused);
});
