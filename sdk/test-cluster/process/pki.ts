import { generateKeyPairSync } from 'node:crypto';
import { authorityRows, type LeafRow, leafRows } from '../../../daemon/cluster/pki/layout.ts';
import type { LivePki } from '../../../daemon/cluster/pki/live-pki.ts';
import type { Config } from '../../../daemon/config/config.ts';
import { createAuthority, issue, type KeyPair } from '../../../daemon/transport/tls/certificate.ts';

const days = 365;

export const issueLeaf = (authority: KeyPair, row: LeafRow, config: Config): Promise<KeyPair> =>
  issue(
    authority,
    {
      commonName: row.commonName(config),
      organizations: row.organizations ?? [],
      names: [...new Set(row.names?.(config))],
      usages: row.usages,
      days,
    },
    new Date(),
  );

/** A server's certificates, in memory and never renewed. There is no etcd API, and no kubelet on the server. */
export async function createPki(config: Config): Promise<LivePki> {
  const isUsed = ({ name }: { name: string }): boolean => !name.startsWith('etcd/') && name !== 'kubelet';
  const byName = async <Row extends { name: string }>(rows: readonly Row[], make: (row: Row) => Promise<KeyPair>) =>
    Object.fromEntries(await Promise.all(rows.filter(isUsed).map(async (row) => [row.name, await make(row)])));
  const authorities = await byName(authorityRows, ({ commonName }) => createAuthority(commonName, new Date()));
  return {
    authorities,
    leaves: await byName<LeafRow>(leafRows, (row) => issueLeaf(authorities[row.authority], row, config)),
    // An RSA key takes longer to make than all else together.
    serviceAccount: generateKeyPairSync('ec', {
      namedCurve: 'prime256v1',
      privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
      publicKeyEncoding: { type: 'spki', format: 'pem' },
    }),
    renewals: () => () => {},
    renew: async () => {},
    stop: async () => {},
  };
}
