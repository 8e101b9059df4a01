// The wiring of the cluster's settings.

import { kebab } from '../config/options.ts';
import { ServerSettings } from '../settings/server-settings.ts';
import { removeDisabledParts } from './disabled-parts.ts';
import { encryptionOfNewCluster } from './network-encryption.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';
import { rowsToRestartFor } from './setting-readers.ts';

const inCertificates = ['tlsSan', 'apiAddress', 'clusterDomain', 'certificateLifetime'];

/** containerd has started for another pod network than the cluster's, so the node's start begins again. */
export class OtherNetworkError extends Error {}

export async function followSettings(
  { store: { running } }: NodeNeeds<'store'>,
  { settings, state, startup, signal, logger, onStop }: NodeContext<never, 'serverSettings'>,
): Promise<ServerSettings> {
  const { checkSettings } = await import('./check-settings.ts');
  const isFirstStart = state.serverSettings === undefined;
  const newClusterSettings = async () => ({ networkEncryption: await encryptionOfNewCluster(settings.own, logger) });
  const server = new ServerSettings({ node: settings, running, check: checkSettings, newClusterSettings, logger });
  state.serverSettings = server;
  onStop(() => server.stop());
  await server.start({ ...startup, signal: AbortSignal.any([signal, startup.signal ?? signal]) });
  if (isFirstStart && settings.changesNetwork) throw new OtherNetworkError();
  return server;
}

/**
 * Every component that uses the settings depends on this one, so a restart of this row applies any change. The store
 * keeps running. A change that only a few rows read restarts just those, so that it breaks off no other work.
 */
export async function applySettings(
  needs: NodeNeeds<'certificates' | 'secrets-encryption'>,
  context: NodeContext,
): Promise<void> {
  const { settings, config, logger, restart, restartOthers, onStop } = context;
  const changes = settings.changes();
  settings.apply();
  settings.restart = () => {
    logger.info(
      { options: settings.changes().map(kebab) },
      "the cluster's settings have changed: restarting the components; pods keep running",
    );
    restart();
  };
  settings.applyInPlace = (options) => {
    const rows = rowsToRestartFor(options, config, settings.wanted);
    if (rows === undefined) return false;

    logger.info({ options: options.map(kebab), rows }, "the cluster's settings have changed");
    settings.apply();
    restartOthers(rows);
    return true;
  };
  onStop(() => {
    settings.restart = undefined;
    settings.applyInPlace = undefined;
  });
  if (config.role.includes('server')) {
    needs['secrets-encryption'].configure(config);
    if (changes.some((name) => inCertificates.includes(name))) await needs.certificates.pki.renew(new Date());
  }
  if (config.role.includes('agent') && changes.includes('disable')) await removeDisabledParts(needs, context);
}
