import { X509Certificate } from 'node:crypto';
import type { TestNode } from '../../harness/test-node.ts';

/** What a TLS port of the node shows, to someone who may have no certificate. */
export async function shownAt(node: TestNode, port: number, name = 'localhost'): Promise<X509Certificate> {
  // It fails where a certificate is demanded, but has seen the port's by then.
  const script = `openssl s_client -connect ${node.namespace.address}:${port} -servername ${name} -tls1_3 -no-CAfile || true`;
  const shown = await node.namespace.exec(['sh', '-c', script]);
  return new X509Certificate(/-----BEGIN[\s\S]+?-----END CERTIFICATE-----/.exec(shown)?.[0] ?? '');
}
