import { X509Certificate } from 'node:crypto';
import { contentOf, type DerValue, derTags, membersOf, objectIdOf, readDer } from '../lib/der.ts';
import { type AlternativeName, alternativeNamesId, readAlternativeNames } from './certificate-request.ts';

/** The signer whose ClusterTrustBundle has the CAs that verify the API server. */
export const apiServingSigner = 'kubernetes.io/kube-apiserver-serving';

/** How the name of each ClusterTrustBundle of a signer begins. */
export const bundlePrefixOf = (signerName: string): string => `${signerName.replaceAll('/', ':')}:`;

export interface Certificate {
  readonly x509: X509Certificate;
  /** The CA bit of the basic constraints. Node's `ca` also depends on the key usage, which Kubernetes ignores. */
  readonly isCa: boolean;
  readonly names: readonly AlternativeName[];
}

const extensionsTag = 0xa3;
const basicConstraintsId = '551d13';

function extensionOf(der: Buffer, id: string): DerValue | undefined {
  const [signed] = membersOf(readDer(der));
  const list = membersOf(signed).find(({ tag }) => tag === extensionsTag);
  const extensions = list === undefined ? [] : membersOf(membersOf(list, extensionsTag)[0]);
  const found = extensions.map((extension) => membersOf(extension)).find(([type]) => objectIdOf(type) === id);
  return found && readDer(contentOf(found.at(-1), derTags.octetString));
}

/** Reads a certificate of an API object. Returns undefined if it is malformed. */
export function readCertificate(der: Buffer): Certificate | undefined {
  try {
    const x509 = new X509Certificate(der);
    // Node also takes PEM, and finds it anywhere in the bytes.
    if (!x509.raw.equals(der)) return undefined;

    const [constraints, names] = [extensionOf(der, basicConstraintsId), extensionOf(der, alternativeNamesId)];
    const [flag] = constraints === undefined ? [] : membersOf(constraints);
    return {
      x509,
      isCa: flag?.tag === derTags.boolean && flag.content[0] === 0xff,
      names: names === undefined ? [] : readAlternativeNames(names),
    };
  } catch {
    // OpenSSL's reasons differ by version, and all are about the bytes.
    return undefined;
  }
}
