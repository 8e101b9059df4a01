import type { ControlClient, NodesClient } from '../client/services.ts';
import { defaultDrainSeconds, drainNode, setUnschedulable } from '../nodes/maintenance.ts';
import type { ObjectReference } from '../objects/objects.ts';
import { isCurrent } from '../objects/rollout.ts';
import { deploymentOf, historyOf, restartWorkload, rollBack, scaleWorkload } from '../objects/workload-actions.ts';
import {
  type ConsoleClients,
  createBackup,
  getOperation,
  type InPlaceRestore,
  listBackups,
  restoreInPlace,
  restoreIntoNewClaim,
  reviewRestore,
} from './backups.ts';
import { changesOf } from './changes.ts';
import { deleteObject } from './delete.ts';
import { certificatesOf, keptLogsOf, recentWarnings, runsOf, usageHistoryOf } from './details.ts';
import { diagnose } from './diagnosis.ts';
import { listKinds } from './discovery.ts';
import { reviewEdit, saveEdit } from './edit.ts';
import { restoreGroup, reviewGroupRestore } from './group-restore.ts';
import type { Parameters } from './http-server.ts';
import { lossesOfAction } from './losses.ts';
import { type Located, locate, nonEmptyTextIn, textIn, wholeNumberIn } from './parameters.ts';
import type { Calls, Edit, RevisionView } from './protocol.ts';
import { UndoReviews } from './undo.ts';

type Handlers = { readonly [Name in keyof Calls]: (parameters: Parameters) => Promise<Calls[Name]['reply']> };

const editIn = (parameters: Parameters): Edit => ({
  base: textIn(parameters, 'base'),
  text: textIn(parameters, 'text'),
});

/** The server takes an empty `backup` for the latest, which the user has not chosen. */
const inPlaceRestoreIn = (parameters: Parameters): InPlaceRestore => ({
  backup: nonEmptyTextIn(parameters, 'backup'),
  uid: textIn(parameters, 'uid'),
});

async function revisionsOf(client: ControlClient, reference: ObjectReference): Promise<RevisionView[]> {
  const deployment = await deploymentOf(client, reference);
  return (await historyOf(client, deployment)).toReversed().map((revision) => ({
    number: revision.number,
    images: (revision.template.spec?.containers ?? []).map(({ image }) => image).join(', '),
    cause: revision.changeCause === '<none>' ? '' : revision.changeCause,
    current: isCurrent(deployment, revision),
  }));
}

/** Returns the handlers of the page's calls. The API server decides whether the user may. */
export function callsOf(clients: ConsoleClients & { readonly nodes: NodesClient }): Handlers {
  const client = clients.control;
  const undos = new UndoReviews(client);
  const onObject =
    <Reply>(handle: (object: Located, parameters: Parameters) => Promise<Reply>) =>
    async (parameters: Parameters): Promise<Reply> =>
      handle(await locate(client, parameters), parameters);
  const onKind =
    (kind: string) =>
    <Reply>(handle: (object: Located, parameters: Parameters) => Promise<Reply>) =>
      onObject((object, parameters) => {
        if (object.kind !== kind) throw new Error(`kind: expected ${kind}`);
        return handle(object, parameters);
      });
  const onClaim = onKind('PersistentVolumeClaim');
  const onNode = onKind('Node');
  return {
    kinds: () => listKinds(client),
    why: onObject((object) => diagnose(client, object.reference)),
    runs: onKind('CronJob')((cronJob) => runsOf(client, cronJob)),
    certificates: onKind('Ingress')((ingress) => certificatesOf(client, ingress)),
    keptLogs: onObject((object) => keptLogsOf(client, object)),
    usageHistory: onNode((node) => usageHistoryOf(client, node)),
    warnings: () => recentWarnings(client),
    history: onObject((object, { reveal, withStatus }) =>
      changesOf(client, object, { showSecrets: reveal === true, withoutStatus: withStatus !== true }),
    ),
    reviewEdit: onObject((object, parameters) =>
      reviewEdit(client, object, editIn(parameters), parameters['reveal'] === true),
    ),
    edit: onObject(async (object, parameters) => ({
      done: await saveEdit(client, object, editIn(parameters), textIn(parameters, 'precondition')),
    })),
    reviewUndo: onObject(({ reference }, parameters) =>
      undos.review(reference, 'revision' in parameters ? wholeNumberIn(parameters, 'revision') : undefined),
    ),
    undo: async (parameters) => ({ done: await undos.apply(textIn(parameters, 'precondition')) }),
    losses: onObject(async (object, parameters) => ({ losses: await lossesOfAction(client, object, parameters) })),
    delete: onObject(async (object, parameters) => ({
      done: await deleteObject(client, object, textIn(parameters, 'uid')),
    })),
    revisions: onObject(async ({ reference }) => ({ revisions: await revisionsOf(client, reference) })),
    scale: onObject(async ({ reference }, parameters) => {
      const replicas = wholeNumberIn(parameters, 'replicas');
      return { done: `${await scaleWorkload(client, reference, replicas)} scaled to ${replicas}` };
    }),
    restart: onObject(async ({ reference }) => ({ done: `${await restartWorkload(client, reference)} restarted` })),
    rollback: onObject(async ({ reference }, parameters) => {
      const { object, outcome, revision } = await rollBack(client, reference, wholeNumberIn(parameters, 'revision'));
      return { done: `${object} ${outcome === 'skipped' ? 'is already at' : 'rolled back to'} revision ${revision}` };
    }),
    cordon: onNode(async ({ name }) => {
      await setUnschedulable(client, name, true);
      return { done: `node/${name} cordoned` };
    }),
    uncordon: onNode(async ({ name }) => {
      await setUnschedulable(client, name, false);
      return { done: `node/${name} uncordoned` };
    }),
    drain: onNode(async ({ name }) => {
      const warnings: string[] = [];
      const request = { node: name, seconds: defaultDrainSeconds, force: false };
      const staying = await drainNode(clients.nodes, request, (text) => warnings.push(text));
      const note = staying && `. These volumes stay on it, and their pods wait for it: ${staying}`;
      return { done: [`node/${name} drained${note}`, ...warnings].join('. Warning: ') };
    }),
    backups: onClaim((claim) => listBackups(clients, claim)),
    backUp: onClaim((claim) => createBackup(clients, claim)),
    reviewRestore: onClaim((claim, parameters) => reviewRestore(clients, claim, inPlaceRestoreIn(parameters))),
    restoreInPlace: onClaim((claim, parameters) => restoreInPlace(clients, claim, inPlaceRestoreIn(parameters))),
    reviewGroupRestore: onClaim((claim, parameters) => reviewGroupRestore(clients, claim, parameters)),
    restoreGroup: onClaim((claim, parameters) => restoreGroup(clients, claim, parameters)),
    restoreInto: onClaim((claim, parameters) =>
      restoreIntoNewClaim(clients, claim, {
        backup: nonEmptyTextIn(parameters, 'backup'),
        // The server takes an empty name for a restore in place.
        into: nonEmptyTextIn(parameters, 'into'),
      }),
    ),
    volumeOperation: onClaim((claim, parameters) => getOperation(clients, claim, textIn(parameters, 'id'))),
  };
}
