import { join } from 'node:path';
import { type Config, ConfigError, loadConfig } from '../../../daemon/config/config.ts';
import { optionGroups, optionRows } from '../../../daemon/config/options.ts';
import { isDisabled } from '../../../daemon/config/parts.ts';
import type { StartRequest } from '../messages.ts';
import { loadBalancerPool, serverIp } from './network.ts';

/** The options that have the same effect as on a real server. */
const supported: ReadonlySet<string> = new Set([
  ...(['API server', 'Authentication and authorization', 'Controllers'] as const).flatMap((group) =>
    optionGroups[group].map(({ name }) => name),
  ),
  ...optionRows.map(({ name }) => name).filter((name) => name.startsWith('plugin')),
  ...['logLevel', 'apiPort', 'controlPort', 'manifestsDir', 'tlsMinVersion', 'disable'],
  ...['podCidr', 'serviceCidr', 'nodePortRange', 'clusterDomain', 'loadBalancerPool'],
]);

/** The configuration of a server that runs no pods itself. The environment has no say in it. */
export function clusterConfig({ config, directory, nodes }: StartRequest): Config {
  for (const name of Object.keys(config)) {
    if (supported.has(name)) continue;
    const exists = optionRows.some((row) => row.name === name);
    throw new ConfigError(
      exists
        ? `config: ${name} has no effect on a test cluster; remove it`
        : `config: unknown option ${JSON.stringify(name)}; names are those of balsad's configuration file, such as logLevel`,
    );
  }
  const loaded = loadConfig(
    {
      logLevel: 'silent',
      apiPort: 0,
      controlPort: 0,
      nodeMonitorPeriod: '1s',
      loadBalancerPool,
      ...Object.fromEntries(Object.entries(config).filter(([, value]) => value !== undefined)),
      dataDir: directory,
      runDir: directory,
      podLogsDir: join(directory, 'logs'),
      role: 'server',
      nodeName: 'control-plane',
      nodeIp: serverIp,
      bindAddress: '127.0.0.1',
    },
    {},
  );
  if (loaded.podCidr.includes(',')) throw new ConfigError('config: simulated pods have IPv4 addresses only');
  if (2 ** (loaded.nodeCidrMaskSize - Number(loaded.podCidr.split('/')[1])) < nodes.length)
    throw new ConfigError(`config: podCidr ${loaded.podCidr} has no /24 for each of ${nodes.length} nodes`);
  // Without the controllers no namespace has a ServiceAccount, so this plug-in would refuse every pod.
  if (isDisabled(loaded, 'controllers') && !loaded.enableAdmissionPlugins.includes('ServiceAccount'))
    return { ...loaded, disableAdmissionPlugins: [...loaded.disableAdmissionPlugins, 'ServiceAccount'] };
  return loaded;
}
