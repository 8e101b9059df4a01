import { join } from 'node:path';
import { PluginHost } from '../plugins/plugin-host.ts';
import type { NodeContext } from './components.ts';
import { administrator } from './identities.ts';

export async function startPlugins(
  _: unknown,
  { config, node, logger, signal, onStop }: NodeContext,
  checksOwners = true,
): Promise<PluginHost> {
  const host = new PluginHost({
    directory: config.pluginDir,
    stateDirectory: join(config.dataDir, 'plugin-versions'),
    checksOwners,
    administrator,
    logger,
  });
  node.plugins = host;
  onStop(() => host.stop());
  // A stop need not wait for a plug-in that hangs while it loads.
  const stopEarly = (): void => void host.stop();
  signal.addEventListener('abort', stopEarly);
  await host.start();
  signal.removeEventListener('abort', stopEarly);
  return host;
}
