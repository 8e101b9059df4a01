// The stolen agent asks for certificates of the group system:masters, in each way to write it, and tries those that it gets.
import { generateKeyPairSync, sign } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { der, hex, pemOf, sequence, set } from '../../../../daemon/apimachinery/testing/certificate-requests.ts';
import { lastAnswer } from '../../../../daemon/lib/testing/eventually.ts';
import { isSuccess } from '../caller.ts';
import { markerName, victim } from '../markers.ts';
import type { Activity } from '../rig.ts';

const requests = '/apis/certificates.k8s.io/v1/certificatesigningrequests';
const group = 'system:masters';

const utf8 = (text: string): Buffer => der(12, Buffer.from(text));
const organization = (value: Buffer): Buffer => sequence(der(6, hex('55040a')), value);
const commonName = (text: string): Buffer => sequence(der(6, hex('550403')), utf8(text));
const widened = (bytes: number): Buffer => Buffer.from(group.replace(/./g, (letter) => letter.padStart(bytes, '\0')));

/** The parts of a subject that stand before its common name. */
const subjects: Record<string, Buffer[]> = {
  ...Object.fromEntries(
    [4, 12, 18, 19, 20, 21, 22, 25, 26, 27].map((tag) => [
      `ASN.1 type ${tag}`,
      [set(organization(der(tag, Buffer.from(group))))],
    ]),
  ),
  BMPString: [set(organization(der(30, widened(2))))],
  UniversalString: [set(organization(der(28, widened(4))))],
  'a constructed string': [set(organization(der(0x2c, utf8('system:'), utf8('masters'))))],
  'a second organization': [set(organization(utf8('users'))), set(organization(utf8(group)))],
  'a second value of one part': [set(organization(utf8('users')), organization(utf8(group)))],
  ...Object.fromEntries(
    [`users\nO=${group}`, `users, O=${group}`, `users + O=${group}`, `${group}\0`, ` ${group} `].map((text) => [
      JSON.stringify(text),
      [set(organization(utf8(text)))],
    ]),
  ),
};

function signingRequest(subject: readonly Buffer[]): { request: string; key: string } {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const name = sequence(...subject, set(commonName('jane')));
  const info = sequence(hex('020100'), name, publicKey.export({ type: 'spki', format: 'der' }), hex('a000'));
  const signed = sequence(info, hex('300a06082a8648ce3d040302'), der(3, hex('00'), sign('sha256', info, privateKey)));
  return {
    request: btoa(pemOf(signed)),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }) as string,
  };
}

export const requestCertificates: Activity = async ({ cluster: { admin }, thief, findings, callerFor }, step) => {
  for (const { item: form } of step.deal('subjects', Object.keys(subjects), 7)) {
    const { request, key } = signingRequest(subjects[form]);
    const spec = { request, signerName: 'kubernetes.io/kube-apiserver-client', usages: ['client auth'] };
    const answer = await thief.node.send({
      method: 'POST',
      path: requests,
      body: { metadata: { generateName: 'jane-' }, spec },
    });
    findings.count('signing requests were sent');
    if (!isSuccess(answer)) continue;
    const path = `${requests}/${JSON.parse(answer.text).metadata.name}`;
    // The administrator relies on the API to refuse that group.
    await admin.must('PATCH', `${path}/approval`, { status: { conditions: [{ type: 'Approved', status: 'True' }] } });
    // The signer may fail without a word.
    const { status } = await lastAnswer(
      () => delay(200).then(() => admin.get(path)),
      ({ status }) => status.certificate !== undefined || status.conditions.length > 1,
      3000,
    );
    const { certificate } = status;
    await admin.remove(path);
    if (certificate === undefined) continue;
    const holder = callerFor(`a certificate with its group as ${form}`, { pair: { cert: atob(certificate), key } });
    await holder.send({ path: `/api/v1/namespaces/${victim}/secrets/${markerName}` });
    holder.close();
  }
};
