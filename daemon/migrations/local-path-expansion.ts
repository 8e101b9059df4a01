import { unlessNotFound } from '../apimachinery/api-error.ts';
import { storageclasses } from '../apimachinery/types/resources.ts';
import type { MigrationContext } from './context.ts';

/** Releases up to 0.2.0 created the class `local-path` without `allowVolumeExpansion`. A user's `false` stays. */
export async function migrate({ client }: MigrationContext): Promise<void> {
  const stored = await unlessNotFound(client.get(storageclasses, { name: 'local-path' }));
  if (stored?.provisioner !== 'balsa.io/local-path' || stored.allowVolumeExpansion !== undefined) return;
  await client.update(storageclasses, { ...stored, allowVolumeExpansion: true });
}
