import { parseAdmissionConfig } from '../api/admission/admission-config.ts';
import { parseAuditPolicy } from '../api/audit/policy.ts';
import { type AuthenticationConfig, parseAuthenticationConfig } from '../api/authentication/authentication-config.ts';
import { staticTokens } from '../api/authentication/static-tokens.ts';
import { parseAuthorizationConfig } from '../api/authorization/authorization-config.ts';
import { parseEncryptionConfiguration } from '../api/encryption/configuration.ts';
import { parseMaxStoredBytes } from '../api/registry/storage-limit.ts';
import { readTextFile } from '../apimachinery/text-file.ts';
import { parseBackupConfig } from '../config/backup-config.ts';
import { describeConflict, profileConflict } from '../config/cis-profile.ts';
import { type Config, ConfigError, validateConfig } from '../config/config.ts';
import type { Resolved } from '../settings/server-values.ts';
import { parsePasswordFile } from '../snapshots/snapshot-password.ts';
import { accessOf } from './api-access.ts';

/** Parses the file that an option names, if it names one. */
export function parseFileOf<T>(
  { config, texts }: Resolved,
  name: keyof Config,
  parse: (text: string, file: string) => T,
): T | undefined {
  const file = String(config[name]);
  return file === '' ? undefined : parse(texts[name] ?? readTextFile(file), file);
}

export function authenticationConfigOf(settings: Resolved): AuthenticationConfig | undefined {
  const { config } = settings;
  const serviceAccountIssuer =
    config.serviceAccountIssuer[0] ?? `https://kubernetes.default.svc.${config.clusterDomain}`;
  return parseFileOf(settings, 'authenticationConfig', (text, file) =>
    parseAuthenticationConfig(text, file, { serviceAccountIssuer, anonymousAuth: config.anonymousAuth }),
  );
}

/** Throws what a server's start would throw with these settings, so that they are not stored. */
export function checkSettings(settings: Resolved): void {
  const { config } = settings;
  const parsed = <T>(name: keyof Config, parse: (text: string, file: string) => T): T | undefined =>
    parseFileOf(settings, name, parse);
  validateConfig(config);
  const conflict = profileConflict(config);
  if (conflict !== undefined) throw new ConfigError(conflict);
  const isCis = config.profile === 'cis';
  accessOf({ ...config, oidcCaFile: '' });
  parseMaxStoredBytes(config.maxStoredBytes);
  authenticationConfigOf(settings);
  if (parsed('acmeCaFile', (text) => text.includes('-----BEGIN CERTIFICATE-----')) === false)
    throw new ConfigError(`--acme-ca-file: ${config.acmeCaFile} holds no PEM certificate`);
  parsed('backupConfig', parseBackupConfig);
  parsed('snapshotPasswordFile', parsePasswordFile);
  parsed('tokenAuthFile', staticTokens);
  const authorizers = parsed('authorizationConfig', parseAuthorizationConfig);
  if (isCis && authorizers?.includes('AlwaysAllow'))
    throw new ConfigError(describeConflict({ option: 'authorizationConfig', item: '1.2.6', needs: 'no AlwaysAllow' }));
  parsed('encryptionProviderConfig', parseEncryptionConfiguration);
  // The API server logs the warnings.
  parsed('auditPolicyFile', (text, file) => parseAuditPolicy(text, file, () => {}));
  const admission = parsed('admissionControlConfigFile', parseAdmissionConfig);
  if (!isCis && config.enableAdmissionPlugins.includes('EventRateLimit') && admission?.EventRateLimit === undefined)
    throw new ConfigError(
      '--enable-admission-plugins: EventRateLimit needs its limits in --admission-control-config-file',
    );
}
