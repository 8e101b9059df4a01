import { persistentvolumes } from '../../apimachinery/types/resources.ts';
import { within } from '../../lib/bounded-wait.ts';
import { isMissing, localPathOf, parseDirectoryName } from '../../volumes/directories/rules/volume.ts';
import type { LocalPathFigures } from '../../volumes/entries/node/index.ts';
import type { KubeletContext } from '../context.ts';
import type { VolumeUsage } from '../volumes/plugin.ts';

const apiTimeoutMs = 1000;
/** Less than `balsactl` waits for a node, so that a disk that hangs hides only its own volumes. */
const listTimeoutMs = 2000;

type Claim = VolumeUsage['claim'];
type Context = Pick<KubeletContext, 'watched' | 'logger' | 'volumes' | 'localPathUsage'>;

export interface VolumeStats {
  readonly ofPods: readonly VolumeUsage[];
  /** The local-path volumes that have a claim, and no pod. */
  readonly unused: readonly (LocalPathFigures & { readonly claim: NonNullable<Claim> })[];
}

/** A directory's name may be that of a claim which has been deleted, or has moved to another node. */
async function boundClaim({ watched, logger }: Context, nodeName: string, path: string): Promise<Claim> {
  const read = watched
    .get(persistentvolumes, { name: parseDirectoryName(path)?.volume ?? '' })
    .catch((err: unknown) => void logger.debug({ err, path }, 'a volume directory has no claim'));
  const volume = await within(apiTimeoutMs, read, { ref: false });
  if (volume?.status?.phase !== 'Bound' || isMissing(volume)) return undefined;
  const local = localPathOf(volume);
  const { namespace = '', name = '' } = volume.spec.claimRef ?? {};
  return local?.path === path && local.node === nodeName ? { namespace, name } : undefined;
}

/** The figures of `/metrics` and `/stats/summary`. */
export async function volumeStats(context: Context, nodeName: string): Promise<VolumeStats> {
  const [mounted, directories] = await Promise.all([context.volumes.usage(), context.localPathUsage.all()]);
  const ofPods = mounted.flatMap(({ localPath, ...usage }) => {
    const figures = localPath === undefined ? {} : directories.get(localPath);
    return figures === undefined ? [] : [{ ...usage, ...figures }];
  });
  const inUse = new Set(mounted.map(({ localPath }) => localPath));
  const unused = [...directories].map(async ([path, figures]) => {
    const claim = inUse.has(path) ? undefined : await boundClaim(context, nodeName, path);
    return claim === undefined ? [] : [{ ...figures, claim }];
  });
  return { ofPods, unused: (await Promise.all(unused)).flat() };
}

/** The body of `/stats/volumes`: every directory of a local-path volume, also one without a claim. */
export async function directoryStats({ localPathUsage }: Context): Promise<object> {
  return { volumes: [...(await localPathUsage.all(listTimeoutMs))].map(([path, figures]) => ({ path, ...figures })) };
}
