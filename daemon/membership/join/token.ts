import { createHash, randomInt, type X509Certificate } from 'node:crypto';

/** The roles that a token can grant to a node. */
export const tokenRoles = ['agent', 'server'] as const;
export type TokenRole = (typeof tokenRoles)[number];

/** A bootstrap token in Kubernetes' form, and the hash by which its holder knows the cluster's CA. */
export interface JoinToken {
  readonly id: string;
  readonly secret: string;
  /** SHA-256 of the CA's SubjectPublicKeyInfo, hexadecimal. */
  readonly caHash: string;
}

const alphabet = 'abcdefghijklmnopqrstuvwxyz0123456789';

/** `length` random characters of those that bootstrap tokens are made of; 16 of them are 82 bits. */
export function randomPart(length: number): string {
  return Array.from({ length }, () => alphabet[randomInt(alphabet.length)]).join('');
}

/** One character of a bootstrap token for each byte. */
export const tokenPart = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => alphabet[byte % alphabet.length]).join('');

/** The hash that `kubeadm` calls a CA certificate hash, without its `sha256:`. */
export function caHash(certificate: X509Certificate): string {
  return createHash('sha256')
    .update(certificate.publicKey.export({ type: 'spki', format: 'der' }))
    .digest('hex');
}

/** The part of a token that is sent to the server. */
export const bearerOf = ({ id, secret }: JoinToken): string => `${id}.${secret}`;

export function formatToken({ id, secret, caHash: hash }: JoinToken): string {
  return `${id}.${secret}@sha256:${hash}`;
}

/** Throws an Error that says what a token looks like; the message never holds the token. */
export function parseToken(text: string, flag = '--token'): JoinToken {
  if (text.trim().startsWith('K10'))
    throw new Error(
      `${flag}: this is a token of k3s. Use one of \`balsactl token create\`; or, if the servers have k3s's token, run: balsad agent --server <URL> --token <token>`,
    );
  const [, id, secret, hash] = /^([a-z0-9]{6})\.([a-z0-9]{16})@sha256:([0-9a-f]{64})$/.exec(text.trim()) ?? [];
  if (id === undefined || secret === undefined || hash === undefined)
    throw new Error(
      `${flag}: not of the form <id>.<secret>@sha256:<hash>: copy what \`balsactl token create\` printed, whole. A secret of your own goes into a token file`,
    );
  return { id, secret, caHash: hash };
}
