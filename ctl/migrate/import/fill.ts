// The work of an import: the checks before the controllers are paused, and the writes during the pause.

import { helmchartconfigs, helmcharts } from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import { services } from '../../../daemon/apimachinery/types/resources.ts';
import { resourceName } from '../../../daemon/client/resource-path.ts';
import { grpcStatus } from '../../../daemon/transport/grpc/status.ts';
import type { SettingChange } from '../../../proto/generated/balsa/control/v1/settings.ts';
import { retrying } from '../../client/outage.ts';
import { changeSettings, listOptions } from '../../cluster/settings.ts';
import { escapeControls } from '../../output/terminal.ts';
import { findingsOf } from '../check/report.ts';
import { planVolumes } from '../volumes/index.ts';
import { keepDefaultClasses } from './default-classes.ts';
import type { Import } from './import.ts';
import { copyNodeSettings } from './nodes.ts';
import { nameOf } from './notes.ts';
import { placeOf, plannedOf, planObjects, type TypedObject } from './plan.ts';
import { freeServiceAddresses } from './service-addresses.ts';
import { checkFixedSettings, settingChanges } from './settings.ts';
import { type Refusal, storeObjects, waitUntilServed } from './store-objects.ts';
import { exemptStartOfWebhooks } from './webhooks.ts';

export interface Prepared {
  readonly moving: readonly TypedObject[];
  readonly changes: SettingChange[];
  /** From the old nodes' names to those of their successors. */
  readonly nodes: ReadonlyMap<string, string>;
}

const refusalsShown = 50;
const notedWhenStored = ['service-account-token', 'runs-again'];

/** Prepares an import without writing anything. Throws if the export does not fit the cluster. */
export async function prepare({ program, flags, exported, survey, client, target, notes }: Import): Promise<Prepared> {
  const { fates } = survey;
  for (const { id, what, wayOut, subjects } of findingsOf(survey))
    if (!notedWhenStored.includes(id)) for (const subject of subjects) notes.add(`${what} (${wayOut})`, subject);
  const reply = await retrying(() => listOptions(program));
  const options = new Map(reply.options.map(({ name, value }) => [name, value]));
  const exportedMoving = fates.objects.filter(({ fate }) => fate.is === 'moves');
  const movingServices = plannedOf(exportedMoving, services);
  checkFixedSettings(exported, fates, movingServices, options, notes);
  // The leader of a very new cluster may not have created these CRDs yet, and cannot while the controllers are paused.
  if (!options.get('disable')?.split(',').includes('helm'))
    await waitUntilServed(target, exportedMoving, new Set([helmcharts, helmchartconfigs].map(resourceName)));
  const volumes = await retrying(() => planVolumes(exported, client, flags));
  if (volumes.problems.length > 0) throw new Error(['nothing was imported:', ...volumes.problems].join('\n- '));
  for (const warning of volumes.warnings) notes.add(warning);
  const changed = new Map([...volumes.volumes, ...volumes.claims].map((object) => [object.metadata.uid, object]));
  const moving = exportedMoving.map(({ type, object }) => {
    const { apiVersion, kind, metadata } = object;
    return { type, object: changed.has(metadata?.uid) ? { ...changed.get(metadata?.uid), apiVersion, kind } : object };
  });
  return { moving, changes: settingChanges(exported, fates, movingServices, options), nodes: volumes.nodes };
}

/** The metadata of the new cluster's objects that have the type of an imported one. */
async function readExisting(
  { target }: Import,
  moving: readonly TypedObject[],
): Promise<Map<string, KubernetesObject>> {
  const existing = new Map<string, KubernetesObject>();
  for (const type of new Set(moving.map((one) => one.type)))
    for (const { metadata } of await target.list(type)) {
      const object = { metadata: { ...metadata, managedFields: undefined } };
      existing.set(placeOf({ type, object }), object);
    }
  return existing;
}

function refusalError(refusals: readonly Refusal[]): Error {
  const lines = refusals.slice(0, refusalsShown).map(({ object, reason }) => `  ${nameOf(object)}: ${reason}`);
  const more = refusals.length > refusalsShown ? [`  and ${refusals.length - refusalsShown} more`] : [];
  const wayOut =
    'To go on without them, repeat the command with --skip-refused. Or abort, correct them in the old cluster, and export again';
  return new Error(['the cluster refuses these objects:', ...lines.map(escapeControls), ...more, wayOut].join('\n'));
}

/** Returns the stored objects. */
export async function fillCluster(
  run: Import,
  { moving, changes, nodes }: Prepared,
  isResumed: boolean,
): Promise<TypedObject[]> {
  const { program, flags, exported, target, notes } = run;
  // An interrupted run may have stored settings that the servers have not applied yet.
  // They are stored untested, because an identity provider that they name may be among the workloads to import.
  const store = () => changeSettings(program, changes, { force: true });
  if (changes.length > 0 || isResumed)
    for (const warning of (await retrying(store, grpcStatus.failedPrecondition)).warnings) notes.add(warning);
  for (const { name, value } of changes) notes.add("The cluster's settings were changed", `${name}=${value}`);
  await copyNodeSettings(target, run.survey, nodes, notes);
  const existing = await readExisting(run, moving);
  const skipped = new Set<string>();
  // Each pass leaves out the objects that the API refused, so that their dependents lose that owner reference.
  for (;;) {
    const planned = planObjects({ exported, moving, existing, skipped, nodes, notes });
    exemptStartOfWebhooks(planned);
    await freeServiceAddresses(target, plannedOf(planned, services), notes);
    const refusals = await storeObjects(target, planned, notes);
    if (refusals.length === 0) {
      await keepDefaultClasses(target, exported, planned);
      return planned;
    }
    if (!flags.skipRefused) throw refusalError(refusals);
    for (const refusal of refusals) {
      skipped.add(placeOf(refusal));
      notes.add('These were refused, and are left out', `${nameOf(refusal.object)}: ${refusal.reason}`);
    }
  }
}
