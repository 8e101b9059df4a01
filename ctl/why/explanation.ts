import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import { type Finding, isFault } from '../../daemon/health/finding.ts';
import type { CauseId } from '../../daemon/health/rules/levels.ts';

export { isFault, isMild, isTrouble } from '../../daemon/health/finding.ts';
export {
  asAwaited,
  asNeeded,
  asPast,
  asWarning,
  type Case,
  type CauseId,
  rated,
} from '../../daemon/health/rules/levels.ts';

export interface ObjectName {
  readonly apiVersion: string;
  readonly kind: string;
  readonly namespace?: string;
  readonly name: string;
}

export interface Write {
  /** `merge`, `json` and `strategic` are the types of a patch. */
  readonly verb: 'create' | 'delete' | 'merge' | 'json' | 'strategic';
  readonly object: KubernetesObject;
  readonly body?: object;
}

/** A command that changes something; see remedies.ts. */
export interface Remedy {
  readonly line: string;
  readonly writes: readonly Write[];
  /** The object whose spec it changes, if that is its purpose. */
  readonly target?: KubernetesObject | undefined;
  /** It leaves the correction to the user. */
  readonly opensEditor?: true | undefined;
  /** The server has accepted its dry run, or it has no write to try. Only then is it shown. */
  readonly isTried?: true;
}

/** One result of a check, about the object that was checked. */
export interface Cause extends Finding {
  readonly id: CauseId;
  /** On a symptom: its summary also says what leads to it, so no candidates are listed beside it. */
  readonly isExplained?: true;
  /** On a volume's cause: pods can use the volume in spite of it. */
  readonly isUsable?: boolean;
  /** On a warning: the summary of the fault that it would become. */
  readonly foretells?: string;
  /** The object whose absence is the cause. No spec names a RoleBinding, so `name` is then that of the account to bind. */
  readonly missing?: Pick<ObjectName, 'kind' | 'name'> | undefined;
  /** The log line that explains a symptom, and the symptom alone, for when another finding explains that line better. */
  readonly fromLog?: { readonly line: string; readonly unexplained: Cause };
  /** It does not name the object, so that equal causes of many objects are said once. */
  readonly summary: string;
  /** Figures, and the cluster's own words: messages, probe output, log lines. */
  readonly evidence?: readonly string[];
  /** The next step, in words. */
  readonly next?: string;
  /** A shell command for that step. A plain text only reads. */
  readonly command?: string | Remedy;
}

export type Step = Pick<Cause, 'next' | 'command'>;

export interface TracedCause extends Cause {
  readonly evidence: readonly string[];
  /** The objects that have it. Evidence and command are those of the first. */
  readonly objects: readonly ObjectName[];
  /** The way from the object that was asked about to the first of `objects`, with both ends. */
  readonly path: readonly ObjectName[];
}

/** The output's words for the levels; see docs/reference/why.md. */
export type Severity = 'fault' | 'waiting' | 'note';

export interface ShownCause extends Omit<TracedCause, 'level' | 'command'> {
  readonly severity: Severity;
  readonly warns?: true;
  readonly command?: string;
}

/** `unknown`: no fault was found, but objects that could hold one were not readable. */
export type Verdict = 'healthy' | 'warning' | 'progressing' | 'broken' | 'unknown';

export interface NotChecked {
  /** Such as `pods in namespace shop`. */
  readonly what: string;
  readonly reason: string;
  readonly forbidden: boolean;
}

/** Its texts are single lines without control characters. They come from the cluster: a page must still escape markup. */
export interface Explanation {
  readonly object: ObjectName;
  readonly verdict: Verdict;
  /** Beside the verdict `broken`: `balsactl status` gives the fault this level, because the object is not down. */
  readonly level?: 'will-break' | undefined;
  /** Such as `2 of 3 pods are ready`; may be empty. */
  readonly state: string;
  /** Faults first. */
  readonly causes: readonly ShownCause[];
  /** The checks that were made. Empty unless the verdict is `healthy` or `warning`, or `verbose` was set. */
  readonly checked: readonly string[];
  readonly notChecked: readonly NotChecked[];
}

export const nameOf = ({ apiVersion = '', kind = '', metadata }: KubernetesObject): ObjectName => ({
  apiVersion,
  kind,
  ...(metadata?.namespace ? { namespace: metadata.namespace } : {}),
  name: metadata?.name ?? '',
});

export const keyOfName = ({ kind, namespace = '', name }: ObjectName): string => `${kind} ${namespace}/${name}`;

/** Failures that show where a mistake takes effect. The mistake itself may be in any object that has a part in it. */
const symptoms: ReadonlySet<CauseId> = new Set([
  ...(['CrashLoop', 'ContainerFailed', 'ContainerExits', 'LoggedError', 'Starting'] as const),
  ...(['ReadinessProbe', 'LivenessProbe', 'StartupProbe', 'RequestFailed', 'ConnectionFailed'] as const),
  ...(['JobFailed', 'RolloutStuck', 'ReleaseFailed'] as const),
]);

export const isSymptom = ({ id }: Cause): boolean => symptoms.has(id);

export const isRootFault = (finding: Cause): boolean => isFault(finding) && !isSymptom(finding);

/** Notes about a spec. They are kept where only the faults of an object that was followed would count. */
export const isRemark = ({ id }: Cause): boolean => id === 'Candidates' || id === 'MissingService';
