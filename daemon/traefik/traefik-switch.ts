import { isApiError, unlessNotFound } from '../apimachinery/api-error.ts';
import { asksForCertificates, certManagerAnnotationOf } from '../apimachinery/balsa/acme.ts';
import { type HelmChart, helmcharts } from '../apimachinery/balsa/helm-chart.ts';
import {
  awaitsTraefik,
  hasTraefikTakenOver,
  isForTraefik,
  traefikController,
  traefikKey,
  useTraefikCommand,
} from '../apimachinery/balsa/traefik.ts';
import { isConditionTrue } from '../apimachinery/conditions.ts';
import { className, classNameOf, controllerName, isOurs } from '../apimachinery/ingress-class.ts';
import { keyOf } from '../apimachinery/object-key.ts';
import type { Ingress, IngressClass } from '../apimachinery/types/networking-v1.ts';
import { ingressclasses, ingresses } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { createEventRecorder } from '../client/event-recorder.ts';
import { problemOf } from '../helm/chart-status.ts';
import type { Logger } from '../lib/logger.ts';
import { SyncLoop } from '../lib/sync-loop.ts';
import { crdChart, isBalsasChart, traefikChart } from './charts.ts';
import {
  gatewaysOnWebPorts,
  listIngressRoutes,
  lostClasses,
  lostEntryPoints,
  lostGuards,
  unnamedGuards,
} from './obstacles.ts';
import { giveOwnClassTo, markAwaitingTraefik, reclaim } from './own-class.ts';
import {
  findArgument,
  hasReadyPod,
  serviceProblem,
  uninstallDeletesData,
  usesHostNetwork,
  type Workload,
  workloadsOf,
} from './release.ts';

export interface TraefikSwitchOptions {
  readonly client: ApiClient;
  /** `--ingress-controller` is `traefik`. */
  readonly isChosen: boolean;
  /** The built-in proxy is not disabled, so there is a class `balsa`. */
  readonly hasBuiltIn: boolean;
  /** LoadBalancer Services and Gateways share the nodes' ports. */
  readonly sharesNodePorts: boolean;
  /** `--ingress-traefik-class`. */
  readonly servesTraefikClass: boolean;
  readonly hasAcme: boolean;
  /** The intervals of the periodic check: during a switch or a new problem, and otherwise. */
  readonly pollMs?: { readonly busy: number; readonly idle: number };
  readonly logger: Logger;
}

/** The objects that one sync has read. */
interface State {
  readonly chart: HelmChart | undefined;
  readonly workloads: readonly Workload[];
  readonly classes: readonly IngressClass[];
  readonly ingresses: readonly Ingress[];
}

const shownProblems = 3;
/** The most fast polls for one problem. A longer problem needs a user anyway, and each poll lists all Ingresses. */
const busyRounds = 120;
const deleteCommand = `kubectl -n ${traefikKey.namespace} delete helmchart ${traefikKey.name}`;

function summary(all: readonly string[]): string | undefined {
  const more = all.length > shownProblems ? [`and ${all.length - shownProblems} more`] : [];
  return [...all.slice(0, shownProblems), ...more].join('; ') || undefined;
}

function whyNotRunning({ chart, workloads }: State): string | undefined {
  if (workloads.some(hasReadyPod)) return undefined;
  const { kind, metadata } = workloads[0] ?? {};
  if (metadata)
    return `Traefik has no ready pod: see balsactl why -n ${metadata.namespace} ${kind?.toLowerCase()}/${metadata.name}`;
  if (isConditionTrue(chart?.status?.conditions, 'Ready')) return undefined;
  return `Traefik is not installed yet: ${(chart && problemOf(chart)) ?? 'its HelmChart is being deployed'}`;
}

/** Moves the Ingresses between the built-in proxy and Traefik, as `--ingress-controller` says. Runs on the leader. */
export class TraefikSwitch {
  readonly #options: TraefikSwitchOptions;
  readonly #client: ApiClient;
  readonly #loop: SyncLoop;
  #problem: string | undefined;
  #warning: string | undefined;
  #roundsWithoutChange = 0;

  constructor(options: TraefikSwitchOptions) {
    const { client, logger, pollMs = { busy: 1000, idle: 15_000 } } = options;
    this.#options = options;
    this.#client = client;
    const interval = (): number =>
      this.#problem === undefined || this.#roundsWithoutChange >= busyRounds ? pollMs.idle : pollMs.busy;
    this.#loop = new SyncLoop({
      sync: () => this.#sync(),
      minInterval: pollMs.busy,
      get maxInterval() {
        return interval();
      },
      failure: 'cannot apply --ingress-controller',
      logger,
    });
    if (options.isChosen) this.#problem = 'Traefik has not been checked yet';
    this.#loop.request();
  }

  problem(): string | undefined {
    return this.#loop.problem ?? this.#problem;
  }

  warning(): string | undefined {
    return this.#warning;
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  async #sync(): Promise<void> {
    const client = this.#client;
    const chart = await unlessNotFound(client.get(helmcharts, traefikKey));
    const classes = (await client.list(ingressclasses)).items;
    const hasBegun =
      hasTraefikTakenOver(classes) || awaitsTraefik(classes) || (chart !== undefined && isBalsasChart(chart));
    if (!this.#options.isChosen && !hasBegun) {
      // Nothing is left of Traefik. A change of the setting restarts this component.
      this.#problem = undefined;
      return void this.#loop.stop();
    }
    const workloads = chart ? await workloadsOf(client, chart) : [];
    const state = { chart, classes, workloads, ingresses: (await client.list(ingresses)).items };
    const problem = await (this.#options.isChosen ? this.#toTraefik(state) : this.#toBuiltIn(state));
    this.#roundsWithoutChange = problem === this.#problem ? this.#roundsWithoutChange + 1 : 0;
    this.#problem = problem;
  }

  /** Returns what is still to be waited for. */
  async #toTraefik(state: State): Promise<string | undefined> {
    const { chart, classes, workloads } = state;
    const { hasBuiltIn, sharesNodePorts } = this.#options;
    const forTraefik = state.ingresses.filter((ingress) => isForTraefik(ingress, classes));
    const served = state.ingresses.filter((ingress) => isOurs(ingress, classes));
    const hasTakenOver = hasTraefikTakenOver(classes);
    const obstacles = summary([
      ...lostGuards(chart === undefined ? forTraefik : served),
      ...lostClasses(served, classes),
      ...(sharesNodePorts && !hasTakenOver ? await gatewaysOnWebPorts(this.#client) : []),
    ]);
    // The CRDs come in any case, so that Middlewares can be created.
    const needsCrds = chart === undefined || chart.spec?.chart === traefikChart().spec?.chart;
    const hasHelm = !needsCrds || (await this.#createUnlessThere(crdChart()));
    if (obstacles !== undefined) return `the switch to Traefik waits: ${obstacles}`;
    if (!hasHelm) return 'the Helm controller has not created its CRDs yet';
    if (chart === undefined) {
      await markAwaitingTraefik(this.#client, classes);
      await this.#createUnlessThere(traefikChart());
    }

    const notRunning = whyNotRunning(state);
    // A pod on the host's network cannot become ready while the built-in proxy has its ports.
    if (notRunning !== undefined && served.length > 0 && !workloads.some(usesHostNetwork))
      return `${notRunning}. The built-in proxy serves the Ingresses meanwhile`;
    if (hasBuiltIn) await giveOwnClassTo(this.#client, classes, traefikController);
    this.#warning = summary(lostGuards(forTraefik));
    return notRunning ?? summary(await this.#unserved(state, forTraefik));
  }

  async #unserved({ chart, workloads }: State, forTraefik: readonly Ingress[]): Promise<string[]> {
    const pending = chart && (await serviceProblem(this.#client, chart));
    const filter = findArgument(workloads, /^--providers\.kubernetesingress\.ingressclass=(?!balsa$)./i);
    const filtered = filter ? forTraefik.filter((ingress) => classNameOf(ingress) === className) : [];
    const unrenewed = this.#options.hasAcme
      ? forTraefik.filter((ingress) => asksForCertificates(ingress) && !certManagerAnnotationOf(ingress))
      : [];
    return [
      ...(pending ? [pending] : []),
      ...filtered.map((one) => `Traefik's ${filter} leaves out the Ingress ${keyOf(one)}: change its class`),
      ...unrenewed.map(
        (one) =>
          `--acme-email renews no certificate behind Traefik: have cert-manager issue that of the Ingress ${keyOf(one)}`,
      ),
    ];
  }

  /** Returns false while HelmCharts are not served. */
  async #createUnlessThere(chart: HelmChart): Promise<boolean> {
    try {
      if (await unlessNotFound(this.#client.get(helmcharts, chart.metadata))) return true;
      await this.#client.create(helmcharts, chart);
    } catch (error) {
      if (isApiError(error, 'NotFound')) return false;
      if (!isApiError(error, 'AlreadyExists')) throw error;
    }
    return true;
  }

  /** Returns what is still to be waited for. The HelmChart of the CRDs stays, and with it all of Traefik's objects. */
  async #toBuiltIn({ chart, classes, workloads, ingresses }: State): Promise<string | undefined> {
    const client = this.#client;
    const { hasBuiltIn } = this.#options;
    if (chart?.metadata.deletionTimestamp) return problemOf(chart) ?? 'Traefik is being uninstalled';
    const moving =
      hasBuiltIn && hasTraefikTakenOver(classes) ? ingresses.filter((one) => isForTraefik(one, classes)) : [];
    const obstacles = await unnamedGuards(client, workloads, moving);
    if (!this.#options.servesTraefikClass) obstacles.push(...lostEntryPoints(moving));
    if (chart !== undefined && !isBalsasChart(chart))
      obstacles.push(
        `the HelmChart ${keyOf(chart)} is your own: save it and the files in its claims, and run ${deleteCommand}`,
      );
    else if (chart !== undefined && (await uninstallDeletesData(client, chart)))
      obstacles.push(
        `uninstalling Traefik would delete a claim or a volume: give it helm.sh/resource-policy=keep in the values`,
      );
    if (obstacles.length > 0) return `the switch to the built-in proxy waits: ${summary(obstacles)}`;
    if (chart !== undefined) {
      const { uid, resourceVersion } = chart.metadata;
      await client.delete(helmcharts, traefikKey, { preconditions: { uid, resourceVersion } });
      return 'Traefik is being uninstalled';
    }
    // Another Traefik keeps its classes.
    const kept = [
      className,
      ...(this.#options.servesTraefikClass ? ['traefik'] : []),
      ...classes.map(({ metadata }) => metadata.name),
    ];
    await reclaim(
      client,
      moving.filter((one) => !kept.includes(classNameOf(one))),
    );
    await giveOwnClassTo(client, classes, controllerName);
    await this.#reportIngressRoutes();
    this.#loop.request();
    return undefined;
  }

  async #reportIngressRoutes(): Promise<void> {
    const recorder = createEventRecorder(this.#client, { component: 'balsa-ingress', logger: this.#options.logger });
    const message = `Traefik has been uninstalled, and nothing serves this route. To serve it again: ${useTraefikCommand}`;
    for (const route of await listIngressRoutes(this.#client))
      recorder.event(
        { apiVersion: 'traefik.io/v1alpha1', kind: 'IngressRoute', ...route },
        'Warning',
        'NotServed',
        message,
      );
    await recorder.flush();
  }
}
