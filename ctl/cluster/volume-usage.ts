import { errorMessage } from '../../daemon/lib/errors.ts';
import * as shape from '../../daemon/lib/report-shape.ts';
import type { LocalPath } from '../../daemon/volumes/directories/rules/volume.ts';
import type { ControlClient } from '../client/services.ts';
import { readKubeletReport } from './kubelet-report.ts';

const route = 'stats/volumes';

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
const statsShape = shape.fields<{ volumes: DirectoryStats[] }>({
  volumes: shape.list(directoryShape, Infinity),
});

export interface Usages {
  of(volume: LocalPath): VolumeUsage;
  /** Why nodes have not answered, in sentences. */
  readonly problems: readonly string[];
}

/** Asks the nodes of the volumes, all at once. Never rejects. */
export async function readUsages(client: ControlClient, volumes: readonly LocalPath[]): Promise<Usages> {
  const usages = new Map<string, VolumeUsage>();
  const ask = async (node: string): Promise<string[]> => {
    try {
      const report = await readKubeletReport(client, node, route, statsShape);
      for (const { path, time, usedBytes, inodesUsed, availableBytes } of report.volumes) {
        const measuredAt = usedBytes === undefined ? undefined : time;
        usages.set(`${node}:${path}`, { usedBytes, inodesUsed, availableBytes, measuredAt });
      }
      return [];
    } catch (error) {
      return [`the usage of the volumes on ${node} is unknown: ${errorMessage(error)}`];
    }
  };
  const problems = await Promise.all([...new Set(volumes.map(({ node }) => node))].map(ask));
  return { of: ({ node, path }) => usages.get(`${node}:${path}`) ?? {}, problems: problems.flat() };
}
