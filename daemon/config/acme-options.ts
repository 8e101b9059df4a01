import type { Config } from './options.ts';
import { ConfigError } from './parse.ts';

export function validateAcmeOptions({ acmeEmail, acmeServer }: Config): void {
  if (acmeEmail !== '' && !/^[^\s@,:<>?]+@[^\s@,:<>?]+$/.test(acmeEmail))
    throw new ConfigError(`--acme-email: ${JSON.stringify(acmeEmail)} is not one email address`);
  // Events quote the URL.
  if (!/^https:\/\/[^\s@]+$/.test(acmeServer) || !URL.canParse(acmeServer))
    throw new ConfigError('--acme-server: it takes the https:// URL of an ACME directory, without a user or password');
}
