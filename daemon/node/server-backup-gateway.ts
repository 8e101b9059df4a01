// Creates the backup gateway, through which nodes reach the backup repository. This module is loaded
// only when the gateway gets its first request.
import type { ApiClient } from '../client/api-client.ts';
import { backupConfigOf, locationDigestOf } from '../config/backup-config.ts';
import type { Config } from '../config/config.ts';
import type { Logger } from '../lib/logger.ts';
import { BackupGateway, type GatewayAccess } from '../volumes/backups/restic/gateway.ts';
import { repositoryIn } from '../volumes/backups/restic/volume-repositories.ts';
import { grantOf } from '../volumes/backups/rules/gateway-token.ts';

interface GatewayOptions {
  readonly client: ApiClient;
  readonly config: Config;
  readonly secret: () => string;
  readonly logger: Logger;
}

/** Returns what the holder of a job's token may do in the cluster's present repository. */
export async function accessFor(
  { client, config, secret }: Omit<GatewayOptions, 'logger'>,
  token: string,
): Promise<GatewayAccess | undefined> {
  const grant = await grantOf(client, secret(), token);
  const backups = grant && backupConfigOf(config);
  if (grant === undefined || backups === undefined) return undefined;
  // A job that began before a change of the setting would write files with the old key into the new repository.
  if (grant.location !== undefined && grant.location !== locationDigestOf(backups.repository)) return undefined;

  const writable = grant.step === 'BackUp' ? ['data', 'index', 'snapshots', 'locks'] : ['locks'];
  const repository = repositoryIn(backups.repository, grant.folder);
  return { node: grant.node, keyId: grant.keyId, repository, writable: backups.readOnly ? [] : writable };
}

export function createBackupGateway(options: GatewayOptions): BackupGateway {
  const { config, logger } = options;
  return new BackupGateway({ authorize: (token) => accessFor(options, token), spoolDirectory: config.dataDir, logger });
}
