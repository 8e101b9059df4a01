import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { formatTime } from '../../../../../daemon/apimachinery/time.ts';
import type { CertificateSigningRequest } from '../../../../../daemon/apimachinery/types/certificates-v1.ts';
import * as resources from '../../../../../daemon/apimachinery/types/resources.ts';
import { eventually } from '../../../../../daemon/lib/testing/eventually.ts';
import type { ScenarioCluster } from '../cluster.ts';
import type { Scenarios } from '../scenario.ts';

const { certificatesigningrequests: csrs, clusterrolebindings } = resources;

interface Request {
  readonly signer?: string;
  readonly subject?: string;
  readonly names?: string;
  readonly usages?: string[];
  /** Arguments of `openssl req`. */
  readonly key?: string;
  readonly expirationSeconds?: number;
}

const subject = '/O=system:nodes/CN=system:node:n1';
const kubelet = { signer: 'kube-apiserver-client-kubelet', subject, usages: ['digital signature', 'client auth'] };
const serving = {
  signer: 'kubelet-serving',
  subject,
  names: 'DNS:n1,IP:10.0.0.1,IP:fd00::1',
  usages: ['digital signature', 'server auth'],
};

const requests: Record<string, Request> = {
  user: {},
  rsa: { key: '-newkey rsa:2048' },
  pss: { key: '-newkey rsa:2048 -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest' },
  ed25519: { key: '-newkey ed25519' },
  p521: { key: '-newkey ec -pkeyopt ec_paramgen_curve:P-521 -sha512' },
  'with-text': { key: '-newkey ec -pkeyopt ec_paramgen_curve:P-256 -text' },
  unicode: { subject: '/O=a, b/CN=#Zoë' },
  names: { names: 'DNS:a.example,email:a@example.com,URI:spiffe://example/a' },
  'other-name': { names: 'DNS:a.example,otherName:1.3.6.1.4.1.311.20.2.3;UTF8:a@example.com,RID:1.2.3' },
  short: { expirationSeconds: 600 },
  day: { expirationSeconds: 86_400 },
  'user-server': { usages: ['server auth'] },
  'user-no-auth': { usages: ['digital signature'] },
  kubelet,
  'kubelet-group': { ...kubelet, subject: '/O=other/CN=system:node:n1' },
  'kubelet-name': { ...kubelet, subject: '/O=system:nodes/CN=n1' },
  'kubelet-email': { ...kubelet, names: 'email:a@example.com' },
  'kubelet-usages': { ...kubelet, usages: ['client auth'] },
  serving,
  'serving-nameless': { ...serving, names: undefined },
  'serving-uri': { ...serving, names: 'DNS:n1,URI:spiffe://example/a' },
  'serving-usages': { ...serving, usages: kubelet.usages },
};

function csr(name: string, request: Request): CertificateSigningRequest {
  const {
    signer = 'kube-apiserver-client',
    subject = '/O=team/CN=jane',
    usages = ['client auth'],
    names,
    expirationSeconds,
  } = request;
  const { key = '-newkey ec -pkeyopt ec_paramgen_curve:P-256' } = request;
  const args = `req -new -utf8 -nodes -keyout - ${key}${names ? ` -addext subjectAltName=${names}` : ''}`.split(' ');
  const output = execFileSync('openssl', [...args, '-subj', subject], { encoding: 'utf8', stdio: 'pipe' });
  const pem = output.replace(/-----BEGIN PRIVATE.*END PRIVATE KEY-----\n/s, '');
  return {
    metadata: { name },
    spec: { request: btoa(pem), signerName: `kubernetes.io/${signer}`, usages, expirationSeconds },
  };
}

function decide(cluster: ScenarioCluster, name: string, type: string, hoursAgo = 0): Promise<unknown> {
  const conditions = [{ type, status: 'True', lastUpdateTime: formatTime(new Date(Date.now() - hoursAgo * 3600_000)) }];
  return cluster.patch(csrs, name, { status: { conditions } }, { subresource: 'approval' });
}

/** Waits in real time, because signing runs on other threads. */
async function noteCertificate(cluster: ScenarioCluster, name: string): Promise<void> {
  const { spec, status } = await eventually(
    `a decision on ${name}`,
    async () => {
      await cluster.sleep(10);
      const request = await cluster.get(csrs, name);
      return (
        Boolean(request.status?.certificate || request.status?.conditions?.some(({ type }) => type === 'Failed')) &&
        request
      );
    },
    60_000,
    10,
  );
  if (!status?.certificate) return;
  const certificate = new X509Certificate(atob(status.certificate));
  const { subject, subjectAltName, keyUsage, ca, validFrom, validTo } = certificate;
  const seconds = spec.expirationSeconds && (Date.parse(validTo) - Date.parse(validFrom)) / 1000;
  const isSigned = certificate.verify(new X509Certificate(cluster.ca.cert).publicKey);
  cluster.note(name, { subject, subjectAltName, keyUsage, ca, seconds, isSigned });
}

const ignore = /\.spec\.|\.status\.certificate/;

export const scenarios: Scenarios = {
  'requests are signed or failed': {
    ignore,
    async setup(cluster) {
      for (const [name, request] of Object.entries(requests)) {
        await cluster.create(csrs, csr(name, request));
        await decide(cluster, name, 'Approved');
      }
      for (const [type, hoursAgo] of [
        ['Denied', 0],
        ['Approved', 2],
      ] as const) {
        await cluster.create(csrs, csr(type.toLowerCase(), { signer: 'other' }));
        await decide(cluster, type.toLowerCase(), type, hoursAgo);
      }
    },
    async run(cluster) {
      for (const name of Object.keys(requests)) await noteCertificate(cluster, name);
      await cluster.settle('decided');
    },
  },
  'a kubelet is approved once its role is bound': {
    ignore,
    compare: [csrs],
    async run(cluster) {
      const bind = (role: string) =>
        cluster.create(clusterrolebindings, {
          metadata: { name: `joiner:${role}` },
          roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: role },
          subjects: [{ kind: 'User', name: 'joiner' }],
        });
      await bind('system:node-bootstrapper');
      await cluster.quiet();
      const joiner = cluster.server.api.clientFor({ name: 'joiner', groups: ['system:authenticated'] });
      for (const name of ['kubelet', 'kubelet-group', 'serving']) await joiner.create(csrs, csr(name, requests[name]!));
      await cluster.settle('pending');
      await bind('system:certificates.k8s.io:certificatesigningrequests:nodeclient');
      await cluster.until('the approval', async () => (await cluster.get(csrs, 'kubelet')).status?.conditions);
      await noteCertificate(cluster, 'kubelet');
      await cluster.settle('approved');
    },
  },
};
