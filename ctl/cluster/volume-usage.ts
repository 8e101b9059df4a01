import * as shape from '../../daemon/lib/report-shape.ts';
import type { LocalPath } from '../../daemon/volumes/directories/rules/volume.ts';
import type { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';
import { readKubeletReport } from './kubelet-report.ts';

/** compat(0.2.0): A node of an earlier release answers with its summary, which the query keeps short. */
const route = 'stats/volumes?only_cpu_and_memory=true';

/** A field is absent while it is not known. */
export interface VolumeUsage {
  readonly usedBytes?: number | undefined;
  readonly inodesUsed?: number | undefined;
  readonly availableBytes?: number | undefined;
  readonly measuredAt?: string | undefined;
}

interface DirectoryStats extends Omit<VolumeUsage, 'measuredAt'> {
  readonly path: string;
  readonly time?: string | undefined;
}

/** Some network shares claim to have exbibytes. */
const amount = shape.optional(shape.integer(0, 2 ** 64));
const directoryShape = shape.fields<DirectoryStats>({
  path: shape.text(4096),
  time: shape.optional(shape.name(40)),
  usedBytes: amount,
  inodesUsed: amount,
  availableBytes: amount,
});
const statsShape = shape.fields<{ volumes?: DirectoryStats[] | undefined }>({
  volumes: shape.optional(shape.list(directoryShape, Infinity)),
});

export interface Usages {
  of(volume: LocalPath): VolumeUsage;
  /** Why nodes have not answered, in sentences. */
  readonly problems: readonly string[];
}

async function askNode(client: ControlClient, node: string): Promise<DirectoryStats[]> {
  const { volumes } = await readKubeletReport(client, node, route, statsShape);
  if (volumes === undefined) throw new Error('its release does not measure volumes');
  return volumes;
}

/** Asks the nodes of the volumes, all at once. Never rejects. */
export async function readUsages(client: ControlClient, volumes: readonly LocalPath[]): Promise<Usages> {
  const usages = new Map<string, VolumeUsage>();
  const ask = async (node: string): Promise<string[]> => {
    try {
      for (const { path, time, usedBytes, inodesUsed, availableBytes } of await askNode(client, node)) {
        const measuredAt = usedBytes === undefined ? undefined : time;
        usages.set(`${node}:${path}`, { usedBytes, inodesUsed, availableBytes, measuredAt });
      }
      return [];
    } catch (error) {
      const { details, message } = error as Error & { details?: string };
      return [`the usage of the volumes on ${node} is unknown: ${details ?? message}`];
    }
  };
  const problems = await Promise.all([...new Set(volumes.map(({ node }) => node))].map(ask));
  return { of: ({ node, path }) => usages.get(`${node}:${path}`) ?? {}, problems: problems.flat() };
}
