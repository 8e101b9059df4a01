import { generateKeyPairSync } from 'node:crypto';
import type { Config } from '../../../daemon/config/config.ts';
import { caRows, type LeafRow, leafRows } from '../../../daemon/pki/layout.ts';
import type { LivePki } from '../../../daemon/pki/live-pki.ts';
import type { KeyPair } from '../../../daemon/transport/tls/certificate.ts';
import { type Ca, createCa } from './certificate.ts';

export const issueLeaf = (ca: Ca, { commonName, organizations, names, usages }: LeafRow, config: Config): KeyPair =>
  ca.issue({ commonName: commonName(config), organizations, names: names?.(config), usages });

/** There is no etcd API, and no kubelet on the server. */
const isUsed = ({ name }: { name: string }): boolean => !name.startsWith('etcd/') && name !== 'kubelet';

const byName = <Row extends { name: string }, T>(rows: readonly Row[], make: (row: Row) => T) =>
  Object.fromEntries(rows.filter(isUsed).map((row) => [row.name, make(row)])) as Record<Row['name'], T>;

/** A server's certificates, in memory and never renewed. */
export function createPki(config: Config): LivePki & { readonly cas: { readonly ca: Ca } } {
  const cas = byName(caRows, ({ commonName }) => createCa(commonName));
  return {
    cas,
    leaves: byName(leafRows, (row) => issueLeaf(cas[row.ca], row, config)),
    // An RSA key takes longer to make than all else together.
    serviceAccount: generateKeyPairSync('ec', {
      namedCurve: 'prime256v1',
      privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
      publicKeyEncoding: { type: 'spki', format: 'pem' },
    }),
    retiredPublicKeys: '',
    crossSigned: '',
    change: () => Promise.reject(new Error('a test cluster has no certificate files')),
    renewals: () => () => {},
    renew: async () => {},
    stop: async () => {},
  };
}
