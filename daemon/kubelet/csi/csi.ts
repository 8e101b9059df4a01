import { mkdir } from 'node:fs/promises';
import type { ObjectReader } from '../../client/api-client.ts';
import type { KubeletHost } from '../host.ts';
import { CsiDrivers } from './csi-drivers.ts';
import { CsiNodeObject } from './csi-node.ts';
import { CsiVolumes, type CsiVolumesOptions } from './csi-volumes.ts';
import { type PluginHandler, PluginRegistry } from './plugin-registry.ts';
import { pluginsDirectory, registryDirectory } from './volume-data.ts';

export interface Csi {
  readonly volumes: CsiVolumes;
  /** Makes the directories that drivers expect, and lets them register. The Node must be in the API. */
  start(): Promise<void>;
  /** The Node was made again: tells the API again what is here. */
  renew(): void;
  stop(): Promise<void>;
}

export interface CsiOptions extends Omit<CsiVolumesOptions, 'drivers'>, Pick<KubeletHost, 'shareMounts'> {
  readonly watched: ObjectReader;
  /** By type: the other plug-ins that register in the same directory. */
  readonly otherPlugins: Readonly<Record<string, PluginHandler>>;
}

/** Storage drivers on this node, and their volumes. */
export function createCsi(options: CsiOptions): Csi {
  const { client, nodeName, paths, shareMounts, logger } = options;
  const node = new CsiNodeObject(client, nodeName, options.watched);
  const drivers = new CsiDrivers(paths, node, logger);
  const registry = new PluginRegistry(
    registryDirectory(paths),
    { ...options.otherPlugins, CSIPlugin: drivers },
    logger,
  );
  return {
    volumes: new CsiVolumes({ ...options, drivers }),
    async start() {
      await mkdir(pluginsDirectory(paths), { recursive: true, mode: 0o750 });
      await mkdir(registryDirectory(paths), { recursive: true, mode: 0o750 });
      await shareMounts(paths.root).catch((err: unknown) => {
        logger.warn({ err }, 'no mount propagation: mounts made by CSI drivers will not reach other pods');
      });
      // Others see by it that the node has no drivers yet; it is made with the first one at the latest.
      await node.write((known) => [...known]).catch((err: unknown) => logger.warn({ err }, 'cannot write the CSINode'));
      registry.start();
    },
    renew() {
      drivers.renew().catch((err: unknown) => logger.warn({ err }, 'cannot publish the CSI drivers of this node'));
    },
    async stop() {
      await registry.stop();
      drivers.close();
    },
  };
}
