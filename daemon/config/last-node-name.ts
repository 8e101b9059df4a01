import { X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * The name under which a cluster's first server last ran. Its pods and volumes are bound to that name, so a new host name does not
 * replace it. Undefined on a node that joined: there a new host name may mean a cloned disk, and is refused.
 */
export function lastNodeName(dataDir: string): string | undefined {
  return existsSync(join(dataDir, 'cluster.json')) ? undefined : certifiedNodeName(dataDir);
}

/** The name in the kubelet's certificate. */
export function certifiedNodeName(dataDir: string): string | undefined {
  try {
    const { subject } = new X509Certificate(readFileSync(join(dataDir, 'pki/kubelet.crt')));
    return /^CN=system:node:(.+)$/m.exec(subject)?.[1];
  } catch {
    // The start issues a missing certificate, and reports one that it cannot read.
    return undefined;
  }
}
