import { Fragment, type JSX } from 'preact';
import type { Streams, VolumeFigures } from '../ctl/console/protocol.ts';
import { formatMemory } from './format.ts';
import { useStream } from './hooks.ts';
import { Panel } from './parts.tsx';
import { ReplicationPanel } from './volume-replication.tsx';

export type VolumeUsage = Streams['volumes']['message'];

export const isVolumeKind = (kind: string): boolean => kind === 'PersistentVolume' || kind === 'PersistentVolumeClaim';

/** The disk space that local-path volumes use now. An empty ID stands for all. */
export const useVolumeUsage = (id = ''): VolumeUsage => useStream('volumes', { id }).value ?? { volumes: {} };

interface Figure {
  readonly label: string;
  readonly field: keyof VolumeFigures;
  format(amount: number): string;
}

export const usedSpace: Figure = { label: 'Used', field: 'usedBytes', format: formatMemory };

const figures: readonly Figure[] = [
  usedSpace,
  { label: 'Available', field: 'availableBytes', format: formatMemory },
  { label: 'Inodes', field: 'inodesUsed', format: (count) => count.toLocaleString('en') },
];

export function figureText({ field, format }: Figure, volume: VolumeFigures | undefined): string {
  const amount = volume?.[field];
  return amount === undefined ? '–' : format(amount);
}

/** Nothing for a volume of another provisioner. */
export function VolumePanel({ id }: { id: string }): JSX.Element | null {
  const { volumes, error } = useVolumeUsage(id);
  if (volumes[id] === undefined) return null;
  const { replication } = volumes[id];
  return (
    <>
      {replication && <ReplicationPanel {...replication} />}
      <Panel title="Usage">
        <dl class="facts">
          {figures.map((figure) => (
            <Fragment key={figure.label}>
              <dt>{figure.label}</dt>
              <dd>{figureText(figure, volumes[id])}</dd>
            </Fragment>
          ))}
        </dl>
        {error !== undefined && <footer class="muted">{error}</footer>}
      </Panel>
    </>
  );
}
