import { createCa, issue } from '../../daemon/transport/tls/certificate.ts';

/** Returns a server's certificate and key for a name or an address, and the certificate of their new CA. */
export async function serverPair(name: string, days = 1): Promise<{ ca: string; cert: string; key: string }> {
  const now = new Date();
  const ca = await createCa('test', now);
  const { cert, key } = await issue(ca, { commonName: name, names: [name], usages: ['server'], days }, now);
  return { ca: ca.cert, cert, key };
}
