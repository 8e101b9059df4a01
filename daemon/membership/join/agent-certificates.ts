import { createSign, createVerify, type X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { join } from 'node:path';
import type {
  Certificate,
  CertificateRequest,
  JoinAgentResponse,
} from '../../../proto/generated/balsa/join/v1/join.ts';
import { errorMessage } from '../../lib/errors.ts';
import { writeSecretFile } from '../../lib/replace-file.ts';
import { type AgentLeafRow, agentLeafRows } from '../../pki/layout.ts';
import { writePair } from '../../pki/pki.ts';
import { createSigningRequest, type KeyPair, sign } from '../../transport/tls/certificate.ts';
import { commonNameOf, valuesOf } from '../../transport/tls/subject.ts';

/** New keys for every certificate that an agent has, and the requests for them. */
export async function requestCertificates(
  nodeName: string,
): Promise<readonly { readonly name: string; readonly csr: string; readonly key: string }[]> {
  return Promise.all(
    agentLeafRows.map(async ({ name, commonName }) => ({
      name,
      ...(await createSigningRequest(commonName(nodeName))),
    })),
  );
}

/** Keeps the certificates of a server's answer, each with the key made for it, and the CA's. */
export function writeCertificates(
  directory: string,
  made: Awaited<ReturnType<typeof requestCertificates>>,
  reply: JoinAgentResponse,
): void {
  for (const { name, key } of made) {
    const cert = reply.certificates.find((certificate) => certificate.name === name)?.cert;
    if (cert === undefined) throw new Error(`the server sent no certificate ${name}`);
    writePair(directory, name, { cert, key });
  }
  writeSecretFile(join(directory, 'ca.crt'), reply.ca);
}

/**
 * The certificates asked for. What they say follows from the node, never from the request. They last for `days`.
 * Throws Error when a request is none of an agent's, or damaged.
 */
export async function signCertificates(
  signingCa: KeyPair,
  node: { readonly name: string; readonly ip: string },
  requests: readonly CertificateRequest[],
  days: number,
  issuedAt: Date = new Date(),
): Promise<Certificate[]> {
  return Promise.all(
    requests.map(async ({ name, csr }) => {
      const row: AgentLeafRow | undefined = agentLeafRows.find((candidate) => candidate.name === name);
      if (row === undefined) throw new Error(`no agent has a certificate ${name}`);
      const leaf = {
        commonName: row.commonName(node.name),
        organizations: row.organizations,
        // A name that is an address would be certified as one, without the checks of the node's own.
        names: row.serves ? [...(isIP(node.name) === 0 ? [node.name] : []), node.ip] : [],
        usages: row.serves ? (['server', 'client'] as const) : (['client'] as const),
        node: node.name,
        days,
      };
      try {
        return { name, cert: await sign(signingCa, csr, leaf, issuedAt) };
      } catch (error) {
        throw new Error(`certificate request ${name}: ${errorMessage(error)}`);
      }
    }),
  );
}

/** The text that a node signs to show that a renewal is its own. */
export const textOf = (requests: readonly CertificateRequest[]): string => requests.map(({ csr }) => csr).join('');

/** Shows that who sends this text holds that key. */
export function proveHolder(text: string, key: string): Buffer {
  return createSign('SHA256').update(text).sign(key);
}

export function isProof(text: string, certificate: X509Certificate, signature: Buffer): boolean {
  return createVerify('SHA256').update(text).verify(certificate.publicKey, signature);
}

/** Returns the node that a kubelet certificate names, or undefined if it is not a node's certificate. */
export function nodeOf(certificate: X509Certificate): { name: string; ip: string } | undefined {
  const { subject } = certificate.toLegacyObject();
  if (!valuesOf(subject?.O).includes('system:nodes')) return undefined;
  const name = /^system:node:(.+)/.exec(commonNameOf(subject) ?? '')?.[1];
  const ip = /IP Address:([0-9a-fA-F.:]+)/.exec(certificate.subjectAltName ?? '')?.[1];
  return name === undefined || ip === undefined ? undefined : { name, ip };
}
