import { existsSync, readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { defaultNodeIp } from '../../daemon/config/host-facts.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { statIfPresent } from '../../daemon/lib/stat-if-present.ts';
import { certifiedAddress } from '../../daemon/pki/certified-address.ts';
import { caRows, isOwnCa } from '../../daemon/pki/layout.ts';
import { certificatesOf } from '../../daemon/transport/tls/bundle.ts';

export interface CaFact {
  readonly file: string;
  readonly validFrom: Date;
  readonly validTo: Date;
  /** Balsa made it, so servers renew it. */
  readonly isOwn: boolean;
}

/** Facts about this machine's node, read from its data directory. */
export interface NodeFacts {
  /** Why the data directory could not be read. */
  readonly problem?: string;
  readonly cas: readonly CaFact[];
  /** The address in its certificates; undefined before its first start. */
  readonly lastAddress: string | undefined;
  /** `lastAddress` while the host has that, else the one that balsad would detect. */
  readonly address: string;
}

function readCas(dataDir: string): CaFact[] {
  return caRows.flatMap(({ name, commonName }) => {
    const file = join(dataDir, 'pki', `${name}.crt`);
    if (!existsSync(file)) return [];
    const [ca] = certificatesOf(readFileSync(file, 'utf8'));
    if (ca === undefined) throw new Error(`${file} holds no certificate`);
    return [{ file, validFrom: new Date(ca.validFrom), validTo: new Date(ca.validTo), isOwn: isOwnCa(ca, commonName) }];
  });
}

export function gatherNodeFacts(dataDir: string): NodeFacts {
  try {
    // `existsSync` cannot tell a directory that is closed to this user from none.
    statIfPresent(join(dataDir, 'pki'));
    const lastAddress = certifiedAddress(dataDir);
    const held = Object.values(networkInterfaces())
      .flat()
      .find((each) => each?.address === lastAddress);
    return { cas: readCas(dataDir), lastAddress, address: held?.address ?? defaultNodeIp() };
  } catch (error) {
    return { problem: errorMessage(error), cas: [], lastAddress: undefined, address: defaultNodeIp() };
  }
}
