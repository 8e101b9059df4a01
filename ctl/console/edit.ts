import { createHmac, randomBytes } from 'node:crypto';
import { stringifyExact } from '../../daemon/apimachinery/exact-json.ts';
import { equalJson } from '../../daemon/apimachinery/json-value.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Secret } from '../../daemon/apimachinery/types/core-v1.ts';
import { readSingleMap } from '../../daemon/apimachinery/yaml-reader.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';
import { fieldChanges } from '../history/index.ts';
import { textOfLoss } from '../losses/report.ts';
import { updateLosses } from '../losses/update.ts';
import { typedName } from '../objects/objects.ts';
import { diffText, isOfStatus } from './changes.ts';
import type { Located } from './parameters.ts';
import type { Edit, Review } from './protocol.ts';
import { isSecret, refusePlaceholders } from './secrets.ts';
import { threeWayMerge } from './three-way-merge.ts';

/** A write can lose a race with an update of the status. */
const maxAttempts = 3;
/** With a plain hash, the page could test guesses of a Secret's values. */
const digestKey = randomBytes(32);

function withoutVersion(object: KubernetesObject): KubernetesObject {
  const { uid: _, resourceVersion: __, managedFields: ___, ...metadata } = object.metadata ?? {};
  return { ...object, metadata };
}

const identityOf = ({ apiVersion, kind, metadata }: KubernetesObject): unknown[] => [
  apiVersion,
  kind,
  metadata?.namespace,
  metadata?.name,
];

interface Plan {
  readonly current: KubernetesObject;
  /** With the uid and resource version of `current`. */
  readonly wanted: KubernetesObject;
  readonly warnings: readonly string[];
  /** Stands for all that the review rests on: the object but for its status, and the changes to it. */
  readonly precondition: string;
}

function planEdit(edit: Edit, current: KubernetesObject): Plan {
  const [base = {}, edited]: (KubernetesObject | undefined)[] = [edit.base, edit.text].map((text) =>
    readSingleMap(text, 'manifest', 'kubernetes'),
  );
  if (edited === undefined) throw new Error('the manifest is empty; to remove the object, use Delete');
  if (!equalJson(identityOf(base), identityOf(edited)))
    throw new Error('an edit cannot change apiVersion, kind, metadata.name or metadata.namespace');
  const { merged, conflicts } = threeWayMerge(withoutVersion(base), withoutVersion(edited), current);
  const { uid, resourceVersion } = current.metadata ?? {};
  const object = merged as KubernetesObject;
  const wanted = { ...object, metadata: { ...object.metadata, uid, resourceVersion } };
  if (isSecret(wanted)) refusePlaceholders(wanted as Secret);

  const warnings: string[] = [];
  if (base.metadata?.uid !== uid)
    warnings.push('It was deleted and created again since you began. Saving changes the new one.');
  // A hidden value differs from the stored one even if nobody has changed it.
  if (conflicts.length > 0 && base.metadata?.resourceVersion !== resourceVersion)
    warnings.push(
      `Since you began, someone else ${isSecret(current) ? 'may have' : 'has'} changed ${conflicts.join(', ')}. Saving overwrites that.`,
    );
  const reviewed = [uid, { ...withoutVersion(current), status: null }, fieldChanges(current, wanted)];
  return {
    current,
    wanted,
    warnings,
    precondition: createHmac('sha256', digestKey).update(stringifyExact(reviewed)).digest('hex'),
  };
}

/** Makes the edit in the object as it is now. Without a precondition this is a dry run. */
async function writeEdit(
  client: ControlClient,
  target: Located,
  edit: Edit,
  precondition?: string,
): Promise<Plan & { stored: KubernetesObject }> {
  const api = apiOf(client, { isExact: true });
  const options = { fieldManager: 'balsactl', fieldValidation: 'Strict', dryRun: precondition === undefined } as const;
  for (let attempt = 1; ; attempt++) {
    const plan = planEdit(edit, await api.get(target.resource, target));
    if (precondition !== undefined && precondition !== plan.precondition)
      throw new Error('Not saved: the object changed after your review. Check the new diff, and save again.');
    try {
      return { ...plan, stored: await api.update(target.resource, plan.wanted, options) };
    } catch (error) {
      if (!hasStatus(error, grpcStatus.aborted) || attempt === maxAttempts) throw error;
    }
  }
}

/** The diff is that of a dry run, so it has the server's defaults and what admission changes. */
export async function reviewEdit(client: ControlClient, target: Located, edit: Edit, reveal: boolean): Promise<Review> {
  const { current, wanted, stored, warnings, precondition } = await writeEdit(client, target, edit);
  const asked = fieldChanges(current, wanted);
  const made = fieldChanges(current, stored);
  const [asksStatus, makesStatus] = [asked, made].map((diff) => diff.some(isOfStatus));
  const notes = asksStatus && !makesStatus ? ['The status belongs to the cluster: your change to it is ignored.'] : [];
  if (equalJson(withoutVersion(current), withoutVersion(stored))) return { diffs: [], warnings: notes };
  const lines =
    made.length > 0
      ? diffText(made, isSecret(current) && !reveal)
      : ["  Only kubectl's last-applied annotation changes."];
  const losses = (await updateLosses(client, current, stored)).map(textOfLoss);
  return { diffs: [{ title: typedName(current), lines }], warnings: [...warnings, ...losses, ...notes], precondition };
}

export const saveEdit = async (
  client: ControlClient,
  target: Located,
  edit: Edit,
  precondition: string,
): Promise<string> => `${typedName((await writeEdit(client, target, edit, precondition)).stored)} edited`;
