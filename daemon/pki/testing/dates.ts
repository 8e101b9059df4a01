import 'reflect-metadata';
import { webcrypto } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as x509 from '@peculiar/x509';
import { caRows } from '../layout.ts';

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;

/** Rewrites every certificate below `pki` as if it had been issued at `time`. The CAs' keys are below `serverPki`. */
export async function redateCertificates(pki: string, time: Date, serverPki: string = pki): Promise<void> {
  for (const name of readdirSync(pki, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.crt'))) {
    const old = new x509.X509Certificate(readFileSync(join(pki, name), 'utf8'));
    const issuer = caRows.find(({ commonName }) => old.issuer === `CN=${commonName}`);
    const keyFile = join(serverPki, `${issuer?.name}.key`);
    if (!existsSync(keyFile)) throw new Error(`no key signs ${name}`);
    const key = x509.PemConverter.decodeFirst(readFileSync(keyFile, 'utf8'));
    const certificate = await x509.X509CertificateGenerator.create(
      {
        serialNumber: old.serialNumber,
        subject: old.subjectName,
        issuer: old.issuerName,
        notBefore: time,
        notAfter: new Date(time.getTime() + old.notAfter.getTime() - old.notBefore.getTime()),
        signingAlgorithm: algorithm,
        publicKey: old.publicKey,
        signingKey: await webcrypto.subtle.importKey('pkcs8', key, algorithm, false, ['sign']),
        extensions: old.extensions,
      },
      webcrypto as never,
    );
    writeFileSync(join(pki, name), `${certificate.toString('pem')}\n`);
  }
}
