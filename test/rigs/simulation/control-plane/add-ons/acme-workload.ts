// Ingresses that ask for certificates, and a user who brings a certificate under the same name now and then.
import { className } from '../../../../../daemon/apimachinery/ingress-class.ts';
import { ingresses, secrets } from '../../../../../daemon/apimachinery/types/resources.ts';
import { type Action, rarely } from '../user.ts';

const apply = { type: 'apply', fieldManager: 'kubectl', force: true } as const;

const applyIngress: Action = (user) => {
  const name = user.pick('shop', 'wiki');
  const key = { name, namespace: 'default' };
  const hosts = [`${name}.example`, `www.${name}.example`].slice(user.random.below(2));
  const ingress = {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'Ingress',
    metadata: { ...key, annotations: { 'kubernetes.io/tls-acme': 'true' } },
    spec: { ingressClassName: className, tls: [{ hosts, secretName: name }], rules: hosts.map((host) => ({ host })) },
  };
  return user.client.patch(ingresses, key, ingress, apply);
};

const bringCertificate: Action = (user) => {
  const key = { name: user.pick('shop', 'wiki'), namespace: 'default' };
  const data = { 'tls.crt': btoa(user.newName('certificate')), 'tls.key': btoa('key') };
  const secret = { apiVersion: 'v1', kind: 'Secret', metadata: key, type: 'kubernetes.io/tls', data };
  return user.client.patch(secrets, key, secret, apply);
};

export const acmeActions: readonly Action[] = [
  applyIngress,
  bringCertificate,
  (user) => user.client.delete(secrets, { name: user.pick('shop', 'wiki'), namespace: 'default' }),
  rarely((user) => user.delete(ingresses)),
];
