import { readdirSync } from 'node:fs';
import type { ApiServerOptions } from '../../../../daemon/api/api-server.ts';
import type { Resource } from '../../../../daemon/apimachinery/resource.ts';
import type { NodeFields } from '../../../../daemon/apimachinery/testing/objects.ts';
import type { ScenarioCluster } from './cluster.ts';

export const scenarioParts = ['controllers', 'scheduler'] as const;
export type ScenarioPart = (typeof scenarioParts)[number];

/** What users and nodes do to a new cluster. A file in `controllers/` or `scheduler/` exports `scenarios`, by name. */
export interface Scenario {
  /** Default: `n1` and `n2`. */
  readonly nodes?: Readonly<Record<string, NodeFields>>;
  /** Resources that are compared, besides those that it writes and `alwaysCompared`. */
  readonly compare?: readonly Resource[];
  /** Matches what chance decides, such as `Pod web-* .node` or `Events of Job once Suspended`. It is neither recorded nor compared. */
  readonly ignore?: RegExp;
  /** Whether it matters which node a pod gets. Default: only in the part `scheduler`. */
  readonly comparesNodeNames?: boolean;
  /** Breaks ties between nodes by name, and makes `cluster.scoresOf` work. */
  readonly comparesScores?: boolean;
  /** Differences that are intended, by a pattern for the line that reports them. */
  readonly known?: readonly { readonly line: RegExp; readonly why: string }[];
  readonly apiSettings?: Partial<ApiServerOptions>;
  /** More arguments for kube-controller-manager. */
  readonly upstreamFlags?: readonly string[];
  /** Runs before the scheduler and the controllers start. Create CRDs here: upstream discovers later ones only every 30 s. */
  setup?(cluster: ScenarioCluster): Promise<void>;
  run(cluster: ScenarioCluster): Promise<void>;
}

export type Scenarios = Readonly<Record<string, Scenario>>;

export interface NamedScenario extends Scenario {
  /** `<part>/<file name>`, which also names its recording. */
  readonly file: string;
  readonly name: string;
  readonly title: string;
}

export async function loadScenarios(part: ScenarioPart): Promise<NamedScenario[]> {
  const directory = new URL(`${part}/`, import.meta.url);
  const all: NamedScenario[] = [];
  for (const entry of readdirSync(directory).sort()) {
    const { scenarios = {} }: { scenarios?: Scenarios } = await import(new URL(entry, directory).href);
    const file = `${part}/${entry.replace(/\.ts$/, '')}`;
    for (const [name, scenario] of Object.entries(scenarios))
      all.push({ comparesNodeNames: part === 'scheduler', ...scenario, file, name, title: `${file}/${name}` });
  }
  return all;
}

/** The seeds of generated scenarios: the first `recorded`, or the range in `BALSA_SCENARIO_SEEDS`, such as `10-50`. */
export function seeds(recorded: number): number[] {
  const [first = 1, last = first] = (process.env['BALSA_SCENARIO_SEEDS'] ?? `1-${recorded}`).split('-').map(Number);
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}
