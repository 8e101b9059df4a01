import { unlessNotFound } from '../apimachinery/api-error.ts';
import { carriedContentOf, hasCarriedContent } from '../apimachinery/balsa/carried-chart.ts';
import {
  type HelmChart,
  type HelmChartConfigSpec,
  type HelmChartSpec,
  helmchartconfigs,
  helmcharts,
  redeployAnnotation,
} from '../apimachinery/balsa/helm-chart.ts';
import { isConditionTrue } from '../apimachinery/conditions.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import { namespaces } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { readAdoptedHistory } from './adopt-release.ts';
import type { Attempts } from './attempts.ts';
import { deletableClaimsOf, UpgradeBlockedError } from './blocked-upgrade.ts';
import { claim, claimed, dropClaim, hasFinalizer, recordDeployed, wasDeployed } from './chart-claim.ts';
import { type ChartState, writeStatus } from './chart-status.ts';
import { readCrd } from './crds.ts';
import { failedRunsOf, type Operation, recordFailedRuns, waitBeforeRetry, withFailure } from './failed-runs.ts';
import { checkSpec, hashOf, needsInstall } from './helm-commands.ts';
import { HelmError, statusLine } from './helm-process.ts';
import { revokeToken } from './helm-token.ts';
import { References } from './references.ts';
import { describeDrift, driftOf } from './release-drift.ts';
import {
  ownerOf,
  type Release,
  type Revision,
  readHistory,
  readRecord,
  refuseUntrusted,
  releaseOf,
} from './release-history.ts';
import { deployRelease, type HelmContext, uninstallRelease } from './run-helm.ts';
import { withMovedTraefikValues } from './traefik-values.ts';
import { valuesFiles } from './values.ts';

export interface SyncContext extends HelmContext {
  /** How long inputs must stay the same before helm runs: one `kubectl apply` changes a HelmChart, its config and its Secrets in turn. */
  readonly settleMs: number;
}

const defaultBackOffLimit = 1000;
const clientSide = { serverSide: 'false' } as const;

const liveUid = (object: KubernetesObject | undefined): string | undefined =>
  object?.metadata?.deletionTimestamp ? undefined : object?.metadata?.uid;

function claimedRelease(chart: HelmChart): Release | undefined {
  const [namespace, driver] = [claimed(chart, 'namespace'), claimed(chart, 'driver')];
  return namespace && driver ? { name: chart.metadata.name, namespace, driver } : undefined;
}

const isSamePlace = (a: Release | undefined, b: Release): boolean =>
  a?.namespace === b.namespace && a.driver === b.driver;

const isUnfinished = (revision: Revision | undefined): revision is Revision =>
  revision?.isOurs === true && /^(failed|pending-)/.test(revision.status);

/** One pass over a freshly read HelmChart. */
export class ChartSync {
  /** Whether helm has run and succeeded in this pass. */
  hasDeployed = false;
  readonly #context: SyncContext;
  readonly #client: ApiClient;
  readonly #references: References;
  #chart: HelmChart;
  #config: HelmChartConfigSpec = {};

  constructor(context: SyncContext, chart: HelmChart) {
    this.#context = context;
    this.#client = context.client;
    this.#chart = chart;
    this.#references = new References(context.client, chart.metadata.namespace);
  }

  /** The HelmChart's, with the HelmChartConfig's policies and Secrets. */
  get spec(): HelmChartSpec {
    const { spec = {} } = this.#chart;
    return {
      ...spec,
      ...(hasCarriedContent(this.#chart) && { chartContent: '' }),
      ...this.#config,
      valuesSecrets: [spec, this.#config].flatMap(({ valuesSecrets = [] }) => valuesSecrets),
    };
  }

  async report(state: ChartState, message: string): Promise<void> {
    this.#chart = { ...this.#chart, status: await writeStatus(this.#client, this.#chart, this.spec, state, message) };
  }

  /** Installs or upgrades the release, unless it is as wanted. Returns how many milliseconds helm must still wait. */
  async install(crd: KubernetesObject | undefined, attempts: Attempts): Promise<number> {
    const { metadata, spec = {} } = this.#chart;
    checkSpec(metadata.name, spec);
    const release = releaseOf(this.#chart);
    await this.#refuseMove(release);
    const configCrd = await this.#readConfig();
    this.#chart = await claim(this.#client, this.#chart, { ...release, chartCrd: crd?.metadata?.uid, configCrd });
    await revokeToken(this.#client, metadata.uid!);
    // A carried chart gets the values that it had in k3s.
    const values = withMovedTraefikValues(carriedContentOf(this.#chart) === undefined ? this.spec : spec, [
      ...(await valuesFiles('HelmChart', spec, this.#references)),
      ...(await valuesFiles('HelmChartConfig', this.#config, this.#references)),
    ]);
    // Read after the values: if the namespace's deletion has taken some of them, this read shows it.
    if (!(await this.#isNamespaceLive())) return 0;
    const hash = hashOf(this.spec, values, metadata.annotations?.[redeployAnnotation]);
    const inputs = [metadata.uid, release.namespace, release.driver, hash].join('/');
    const waitMs = this.#context.settleMs - attempts.observe(`${inputs} ${metadata.generation}`);
    const history = await readAdoptedHistory(this.#client, this.#chart, release, hash);
    await this.#refuseSharing(release, ownerOf(history));
    const drift = driftOf(history, hash, wasDeployed(this.#chart, inputs));
    if (drift !== undefined) {
      await this.report(drift.reason, describeDrift(this.#chart, drift));
      return 0;
    }
    const [latest] = history;
    const isDeployed = latest?.status === 'deployed' && latest.isOurs && latest.owner === metadata.namespace;
    if (!isDeployed || latest.hash !== hash) {
      refuseUntrusted(release, history);
      await this.#refuseRetry(release, latest, attempts);
      const fallsBack = attempts.needsClientSide && (this.spec.serverSide ?? 'auto') === 'auto';
      const runInputs = [inputs, metadata.generation, deletableClaimsOf(this.#chart), fallsBack].join(' ');
      // A backOffLimit is the user's own choice of retries.
      const isLimited = this.spec.backOffLimit === undefined;
      const pauseMs = isLimited && isUnfinished(latest) ? this.#waitBeforeRetry(runInputs) : 0;
      // A failure stays in view while it is retried.
      if (!isConditionTrue(this.#chart.status?.conditions, 'Failed'))
        await this.report('Installing', 'the release is being deployed');
      if (waitMs > 0) return waitMs;
      if (pauseMs > 0) return pauseMs;
      if (await attempts.blocked?.stillHolds(this.#client, this.#chart)) throw attempts.blocked;
      const target = { chart: this.#chart, spec: { ...this.spec, ...(fallsBack && clientSide) }, release };
      await deployRelease(this.#context, target, history, values, hash).catch(async (error: unknown) => {
        if (error instanceof HelmError) {
          attempts.failures++;
          attempts.lastError = error.message;
          attempts.needsClientSide ||= error.needsClientSide;
          const [left] = await readHistory(this.#client, release);
          if (isLimited && isUnfinished(left) && left.number !== latest?.number)
            await this.#countFailure(runInputs, needsInstall(history) ? 'install' : 'upgrade', error, release, left);
        }
        if (error instanceof UpgradeBlockedError) attempts.blocked = error;
        throw error;
      });
      attempts.lastError = undefined;
      this.hasDeployed = true;
    }
    await recordDeployed(this.#client, this.#chart, inputs);
    await this.report('Deployed', `the release ${release.name} is deployed in the namespace ${release.namespace}`);
    return 0;
  }

  /**
   * Lets a deleted HelmChart go. Its release is uninstalled, unless the object only went with its CRD or its namespace. Returns how
   * many milliseconds helm must still wait.
   */
  async finalize(crd: KubernetesObject | undefined): Promise<number> {
    const chart = this.#chart;
    if (!hasFinalizer(chart)) return 0;
    const { namespace, uid, generation, annotations } = chart.metadata;
    await revokeToken(this.#client, uid!);
    const release = claimedRelease(chart);
    const isExplicit =
      liveUid(crd) !== undefined && liveUid(crd) === claimed(chart, 'chartCrd') && (await this.#isNamespaceLive());
    const history = release && isExplicit ? await readHistory(this.#client, release) : [];
    if (release && ownerOf(history) === namespace) {
      refuseUntrusted(release, history);
      const inputs = [uid, 'uninstall', generation, annotations?.[redeployAnnotation]].join(' ');
      const pauseMs = this.#waitBeforeRetry(inputs);
      if (pauseMs > 0) return pauseMs;
      await uninstallRelease(this.#context, { chart, spec: this.spec, release }).catch(async (error: unknown) => {
        if (!(error instanceof HelmError)) throw error;
        const [left] = await readHistory(this.#client, release);
        if (left?.status === 'uninstalling') await this.#countFailure(inputs, 'delete', error, release, left);
        throw error;
      });
    }
    await dropClaim(this.#client, chart);
    return 0;
  }

  #waitBeforeRetry(inputs: string): number {
    const runs = failedRunsOf(this.#chart, inputs);
    return runs === undefined ? 0 : waitBeforeRetry(this.#chart, runs, this.#context.clock.now());
  }

  /** Records a run of helm that has failed and left `revision` behind. Throws if it was the last attempt. */
  async #countFailure(
    inputs: string,
    operation: Operation,
    { message }: HelmError,
    release: Release,
    revision: Revision,
  ): Promise<void> {
    const { clock, signal } = this.#context;
    // The next leader finishes what this one was stopped in.
    if (signal.aborted) return;
    const run = { inputs, operation, error: message, record: await readRecord(this.#client, release, revision) };
    const runs = withFailure(failedRunsOf(this.#chart, inputs), run, clock.now());
    if (runs === undefined) return;
    await recordFailedRuns(this.#client, this.#chart, runs);
    waitBeforeRetry(this.#chart, runs, clock.now());
  }

  async #isNamespaceLive(): Promise<boolean> {
    const name = this.#chart.metadata.namespace;
    return liveUid(await unlessNotFound(this.#client.get(namespaces, { name }))) !== undefined;
  }

  /** Returns the uid of the HelmChartConfig's CRD, if there is a HelmChartConfig. */
  async #readConfig(): Promise<string | undefined> {
    const config = await unlessNotFound(this.#client.get(helmchartconfigs, this.#chart.metadata));
    const crd = await readCrd(this.#client, helmchartconfigs);
    this.#config = config?.spec ?? {};
    const before = claimed(this.#chart, 'configCrd');
    if (config !== undefined) return crd?.metadata.uid ?? before;
    // An upgrade without its values could delete the objects that they switch on.
    if (before !== undefined && before !== liveUid(crd))
      throw new Error(
        'the HelmChartConfig was deleted with its CRD: create it again, with an empty spec to drop its values',
      );
    return undefined;
  }

  async #refuseMove(release: Release): Promise<void> {
    const old = claimedRelease(this.#chart);
    if (old === undefined || isSamePlace(old, release)) return;
    if (ownerOf(await readHistory(this.#client, old)) !== this.#chart.metadata.namespace) return;
    throw new Error(
      `the release has targetNamespace ${old.namespace} and driver ${old.driver}, and cannot move: change them back, or uninstall it first`,
    );
  }

  async #refuseSharing(release: Release, owner: string | undefined): Promise<void> {
    if (owner === undefined || owner === this.#chart.metadata.namespace) return;
    const other = await unlessNotFound(this.#client.get(helmcharts, { namespace: owner, name: release.name }));
    if (other !== undefined && isSamePlace(claimedRelease(other), release))
      throw new Error(`the release belongs to the HelmChart ${owner}/${release.name}: rename or delete this one`);
  }

  async #refuseRetry(release: Release, latest: Revision | undefined, attempts: Attempts): Promise<void> {
    const { failurePolicy, backOffLimit = defaultBackOffLimit } = this.spec;
    const refusal = (why: string) =>
      new Error(`${attempts.lastError || 'The release has failed.'} Not retried: ${why}`);
    if (failurePolicy === 'abort' && latest?.status === 'failed' && !latest.wasInterrupted) {
      // A new leader finds the error in helm's record.
      if (latest.isOurs)
        attempts.lastError ??= statusLine((await readRecord(this.#client, release, latest)).info?.description ?? '');
      throw refusal('failurePolicy is abort; set it to retry, or use helm rollback');
    }
    if (attempts.failures > backOffLimit) throw refusal('backOffLimit is reached; change the spec to try again');
  }
}
