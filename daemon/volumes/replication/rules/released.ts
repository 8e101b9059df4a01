// The advice for a replicated volume whose claim is deleted. Most commands take a claim, and so cannot help it.
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { shellWord } from '../../../lib/shell-quote.ts';

export function adviceIfReleased({ metadata, spec, status }: PersistentVolume): string | undefined {
  if (status?.phase !== 'Released') return undefined;
  if (spec.persistentVolumeReclaimPolicy === 'Delete') return 'its claim is deleted, and Balsa deletes its copies';
  const command = `balsactl volume remove ${shellWord(metadata.name ?? '')}`;
  return `its claim is deleted. Bind a new claim to it, or run ${command}, which loses all its copies`;
}
