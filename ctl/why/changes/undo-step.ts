/** The step that takes a change back. */

import { releaseNameAnnotation } from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import type { ControlClient } from '../../client/services.ts';
import { typedName } from '../../objects/objects.ts';
import { planUndo, undoApi } from '../../undo/index.ts';
import { refusalText } from '../dry-run.ts';
import type { Remedy, Step, TracedCause } from '../explanation.ts';
import { count } from '../words.ts';
import type { Change } from './recorded-changes.ts';
import { objectOf, undoLine } from './wording.ts';

/** Restoring these can delete data, or start a database on an empty volume. */
export function concernsData({ id }: TracedCause, { place, fields, type, before }: Change, later: number): boolean {
  const { kind } = place.resource;
  // A newer program that has run may have converted its files.
  const hasVolumes = /"(persistentVolumeClaim|volumeClaimTemplates|hostPath)"/.test(
    JSON.stringify(before?.object ?? {}),
  );
  return (
    // The undo takes the later changes back too, and any of them may have changed the image.
    (hasVolumes && later > 0) ||
    (hasVolumes && id !== 'ImagePull' && fields.some(({ path }) => path.endsWith('.image'))) ||
    /^(PersistentVolume(Claim)?|Namespace|CustomResourceDefinition|HelmChart|Job)$/.test(kind) ||
    (kind === 'StatefulSet' &&
      type === 'Modified' &&
      fields.some(({ path, after }) => path === 'spec.replicas' && after !== 0))
  );
}

function advice({ type, place, before, manager, isRecreated }: Change, later: number): string {
  if (type === 'Deleted') return 'restore it';

  const { kind } = place.resource;
  const steps = ['undo that change'];
  if (later > 0) steps.push(`and with it ${count(later, 'later change')}`);
  if (kind === 'ConfigMap' || kind === 'Secret') steps.push('and restart the pods that have read the new value');
  if (kind === 'StatefulSet')
    steps.push('then delete a pod that is not ready, because its StatefulSet does not replace it');
  const release = before?.object.metadata?.annotations?.[releaseNameAnnotation];
  if (release && manager === 'helm' && !isRecreated)
    steps.push(`for this object alone, unlike helm rollback ${release} -n ${place.namespace}`);
  return steps.join(', ');
}

/** Plans the undo, which includes a dry run. Returns why it cannot be offered, if so. `later`: the object's changes since. */
export async function undoStep(
  client: ControlClient,
  cause: TracedCause,
  change: Change,
  later: number,
): Promise<Step | string> {
  const { namespace = '', name } = change.place;
  const reference = { resource: typedName(objectOf(change)).split('/')[0] ?? '', namespace, name };
  try {
    const { steps } = await planUndo(undoApi(client), reference, { revision: change.before?.revision ?? 0 });
    if (steps.length === 0) return 'there is nothing left to restore';
  } catch (error) {
    return refusalText(error);
  }
  const command = (...flags: string[]): Remedy => ({
    line: undoLine(change, ...flags),
    writes: [],
    target: objectOf(change),
    isTried: true,
  });
  if (concernsData(cause, change, later))
    return { next: 'preview the undo, because it may affect stored data', command: command('--dry-run') };
  return { next: advice(change, later), command: command() };
}
