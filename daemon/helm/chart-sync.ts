import { unlessNotFound } from '../apimachinery/api-error.ts';
import { findCondition, isConditionTrue } from '../apimachinery/conditions.ts';
import {
  type HelmChart,
  type HelmChartConfigSpec,
  type HelmChartSpec,
  helmchartconfigs,
  helmcharts,
} from '../apimachinery/helm-chart.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import { namespaces } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { writeKubeconfig } from '../client/kubeconfig.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { claim, claimed, dropClaim, hasFinalizer } from './chart-claim.ts';
import { chartSource } from './chart-source.ts';
import { type ChartState, writeStatus } from './chart-status.ts';
import { readCrd } from './crds.ts';
import { applyArguments, checkSpec, hashOf, needsInstall, runLimitMsOf, timeoutMsOf } from './helm-commands.ts';
import { type Helm, HelmError, type HelmFiles, type HelmHost, withHelm } from './helm-process.ts';
import { revokeToken, withToken } from './helm-token.ts';
import { References } from './references.ts';
import {
  labelsArgument,
  markInterrupted,
  ownerOf,
  pruneFailedInstalls,
  type Release,
  type Revision,
  readHistory,
  wasAppliedServerSide,
} from './release-history.ts';
import { type ValuesFile, valuesFiles } from './values.ts';

export interface SyncContext extends HelmHost {
  readonly client: ApiClient;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** How often helm has failed for one HelmChart since its inputs changed. */
export interface Attempts {
  inputs: string;
  failures: number;
}

const defaultBackOffLimit = 1000;
const notRetried = ' Not retried: ';

const liveUid = (object: KubernetesObject | undefined): string | undefined =>
  object?.metadata?.deletionTimestamp ? undefined : object?.metadata?.uid;

function claimedRelease(chart: HelmChart): Release | undefined {
  const [namespace, driver] = [claimed(chart, 'namespace'), claimed(chart, 'driver')];
  return namespace && driver ? { name: chart.metadata.name, namespace, driver } : undefined;
}

const isSamePlace = (a: Release | undefined, b: Release): boolean =>
  a?.namespace === b.namespace && a.driver === b.driver;

/** One pass over a freshly read HelmChart. */
export class ChartSync {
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
      ...this.#config,
      valuesSecrets: [spec, this.#config].flatMap(({ valuesSecrets = [] }) => valuesSecrets),
    };
  }

  async report(state: ChartState, message: string): Promise<void> {
    this.#chart = { ...this.#chart, status: await writeStatus(this.#client, this.#chart, this.spec, state, message) };
  }

  /** Installs or upgrades the release, unless it is as wanted. */
  async install(crd: KubernetesObject | undefined, attempts: Attempts): Promise<void> {
    const { metadata, spec = {} } = this.#chart;
    checkSpec(metadata.name, spec);
    const release = {
      name: metadata.name,
      namespace: spec.targetNamespace || metadata.namespace,
      driver: spec.driver ?? 'secret',
    };
    await this.#refuseMove(release);
    const configCrd = await this.#readConfig();
    this.#chart = await claim(this.#client, this.#chart, { ...release, chartCrd: crd?.metadata?.uid, configCrd });
    await revokeToken(this.#client, metadata.uid!);
    const values = [
      ...(await valuesFiles('HelmChart', spec, this.#references)),
      ...(await valuesFiles('HelmChartConfig', this.#config, this.#references)),
    ];
    const hash = hashOf(this.spec, values);
    const history = await readHistory(this.#client, release);
    await this.#refuseSharing(release, ownerOf(history));
    const [latest] = history;
    if (latest?.status !== 'deployed' || latest.hash !== hash || latest.owner !== metadata.namespace) {
      const inputs = `${metadata.uid} ${metadata.generation} ${hash}`;
      if (attempts.inputs !== inputs) Object.assign(attempts, { inputs, failures: 0 });
      this.#refuseRetry(latest, attempts);
      // A failure stays in view while it is retried.
      if (!isConditionTrue(this.#chart.status?.conditions, 'Failed'))
        await this.report('Installing', 'helm is running');
      await this.#apply(release, history, values, hash).catch((error: unknown) => {
        if (error instanceof HelmError) attempts.failures++;
        throw error;
      });
    }
    await this.report('Deployed', `the release ${release.name} is deployed in the namespace ${release.namespace}`);
  }

  /** Lets a deleted HelmChart go. Its release is uninstalled, unless the object only went with its CRD or its namespace. */
  async finalize(crd: KubernetesObject | undefined): Promise<void> {
    const chart = this.#chart;
    if (!hasFinalizer(chart)) return;
    const { namespace, uid } = chart.metadata;
    await revokeToken(this.#client, uid!);
    const release = claimedRelease(chart);
    const isExplicit =
      liveUid(crd) !== undefined &&
      liveUid(crd) === claimed(chart, 'chartCrd') &&
      liveUid(await unlessNotFound(this.#client.get(namespaces, { name: namespace }))) !== undefined;
    if (release && isExplicit && ownerOf(await readHistory(this.#client, release)) === namespace) {
      const args = ['uninstall', release.name, '--wait', `--timeout=${timeoutMsOf(this.spec)}ms`];
      await this.#withHelm(release, {}, (helm) => helm.run(args, runLimitMsOf(this.spec)));
      this.#context.logger.info({ release }, 'uninstalled a Helm release');
    }
    await dropClaim(this.#client, chart);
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
      throw new Error('the HelmChartConfig went with its CRD: create it again, with an empty spec to drop its values');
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

  #refuseRetry(latest: Revision | undefined, { failures }: Attempts): void {
    const { failurePolicy, backOffLimit = defaultBackOffLimit } = this.spec;
    const failed = findCondition(this.#chart.status?.conditions, 'Failed');
    const cause = failed?.status === 'True' ? failed.message?.split(notRetried)[0] : 'The release has failed.';
    if (failurePolicy === 'abort' && latest?.status === 'failed' && !latest.wasInterrupted)
      throw new Error(`${cause}${notRetried}failurePolicy is abort; set it to retry, or use helm rollback`);
    if (failures > backOffLimit)
      throw new Error(`${cause}${notRetried}backOffLimit is reached; change the spec to try again`);
  }

  async #recoverPending(release: Release, latest: Revision | undefined): Promise<void> {
    if (latest === undefined || !/^(pending-|uninstalling)/.test(latest.status)) return;
    const abandonedAt = latest.changedAt + runLimitMsOf(this.spec);
    if ((!latest.isOurs || latest.status === 'uninstalling') && this.#context.clock.now() < abandonedAt)
      throw new Error(
        `another helm has left the release ${latest.status}; waiting for it until ${new Date(abandonedAt).toISOString()}`,
      );
    await markInterrupted(this.#client, release, latest);
  }

  async #apply(
    release: Release,
    history: readonly Revision[],
    values: readonly ValuesFile[],
    hash: string,
  ): Promise<void> {
    const { spec } = this;
    const source = await chartSource(spec, this.#references);
    await this.#recoverPending(release, history[0]);
    const isInstall = needsInstall(history);
    if (isInstall) await pruneFailedInstalls(this.#client, release, history);
    // `auto` keeps the release's method, and helm refuses to force conflicts on the client side.
    const mayBeClientSide = spec.forceConflicts && !isInstall && spec.serverSide !== 'true';
    const forceConflicts = mayBeClientSide
      ? await wasAppliedServerSide(this.#client, release, history[0]!)
      : spec.forceConflicts;
    const revision = (history[0]?.number ?? 0) + 1;
    const args = [
      ...applyArguments({ ...spec, forceConflicts }, values, isInstall),
      labelsArgument(this.#chart.metadata.namespace, hash, revision),
    ];
    const files = { ...source.files, ...Object.fromEntries(values.map(({ name, content }) => [name, content])) };
    await this.#withHelm(release, files, async (helm) => {
      for (const command of source.commands) await helm.run(command, timeoutMsOf(spec));
      await helm.run([...args, release.name, await helm.archive()], runLimitMsOf(spec));
    });
    this.#context.logger.info({ release, revision }, 'deployed a Helm release');
  }

  #withHelm({ namespace, driver }: Release, files: HelmFiles, use: (helm: Helm) => Promise<void>): Promise<void> {
    return withToken(this.#client, this.#chart.metadata.uid!, 2 * runLimitMsOf(this.spec), (token) => {
      const kubeconfig = writeKubeconfig('balsa', 'helm', { ...this.#context.api(), token, namespace });
      return withHelm(this.#context, driver, { ...files, kubeconfig }, use);
    });
  }
}
