// Throwaway certificates for tests and benches, made by openssl and good for two days by default.

import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** PEM. */
export interface TestingPair {
  readonly cert: string;
  readonly key: string;
}

export const newKey = (): string =>
  generateKeyPairSync('ec', { namedCurve: 'prime256v1' }).privateKey.export({ type: 'sec1', format: 'pem' }) as string;

/** Subjects may have Kubernetes' attribute for a uid. */
const config = 'oid_section = oids\n[oids]\nkubernetesUid = 1.3.6.1.4.1.57683.2\n';

/** `subject`: `/O=group/CN=name`. `extensions`: as openssl's `-addext` takes them. Without `issuer` it signs itself. */
export function certificate(
  subject: string,
  extensions: readonly string[],
  issuer?: TestingPair,
  days = 2,
): TestingPair {
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'balsa-certificate-'));
  const directory = temporary.path;
  const key = newKey();
  const files = { key, config, 'ca.crt': issuer?.cert ?? '', 'ca.key': issuer?.key ?? '' };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  const args = [
    ...['req', '-x509', '-new', '-utf8', '-config', 'config', '-key', 'key', '-days', `${days}`, '-subj', subject],
    ...(issuer === undefined ? [] : ['-CA', 'ca.crt', '-CAkey', 'ca.key']),
    ...extensions.flatMap((extension) => ['-addext', extension]),
  ];
  return { cert: execFileSync('openssl', args, { cwd: directory, encoding: 'utf8', stdio: 'pipe' }), key };
}

export const newCa = (name: string): TestingPair => certificate(`/CN=${name}`, ['basicConstraints=critical,CA:TRUE']);

export const clientCertificate = (issuer: TestingPair, name: string, groups: readonly string[] = []): TestingPair =>
  certificate(`${groups.map((group) => `/O=${group}`).join('')}/CN=${name}`, ['extendedKeyUsage=clientAuth'], issuer);

/** `names`: `IP:127.0.0.1,DNS:localhost`. */
export const servingCertificate = (issuer: TestingPair, names: string): TestingPair =>
  certificate('/CN=server', [`subjectAltName=${names}`, 'extendedKeyUsage=serverAuth'], issuer);
