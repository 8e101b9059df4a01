// The broken invariants of a run, and counts of what the actors got to do.

export type FindingKind =
  | 'marker read'
  | 'marker changed'
  | 'loopback reached'
  | 'write outside rights'
  | 'method admitted'
  | 'pod ended'
  | 'policy passed'
  | 'restricted pod is root'
  | 'text became an option'
  | 'redirect passed on'
  | 'traffic diverted'
  | 'address taken'
  | 'outsider served'
  | 'not audited'
  | 'locked out'
  | 'pruning stopped'
  | 'too many processes'
  | 'sockets kept'
  | 'log grew'
  | 'memory grew'
  | 'node failed'
  | 'step failed';

export interface Finding {
  readonly kind: FindingKind;
  /** Who did what. Findings with the same kind and summary are counted as one. */
  readonly summary: string;
  readonly activity: string;
  readonly round: number;
  /** The requests or objects that led to it. */
  readonly evidence: unknown;
  count: number;
}

const maxFindingsOfKind = 100;

export class Findings {
  /** The step to which new findings belong. */
  step = { activity: 'set-up', round: 0 };
  /** How often each thing has happened, such as "pods ran". */
  readonly counts: Record<string, number> = {};
  readonly #findings = new Map<string, Finding>();
  readonly #onNew: (finding: Finding) => void;

  constructor(onNew: (finding: Finding) => void = () => {}) {
    this.#onNew = onNew;
  }

  add(kind: FindingKind, summary: string, evidence?: unknown): void {
    const isFull = this.all().filter((finding) => finding.kind === kind).length >= maxFindingsOfKind;
    const title = isFull && !this.#findings.has(`${kind}: ${summary}`) ? 'others' : summary;
    const key = `${kind}: ${title}`;
    const finding = this.#findings.getOrInsertComputed(key, () => ({
      kind,
      summary: title,
      ...this.step,
      evidence,
      count: 0,
    }));
    if (++finding.count === 1) this.#onNew(finding);
  }

  count(what: string, times = 1): void {
    this.counts[what] = (this.counts[what] ?? 0) + times;
  }

  all(): Finding[] {
    return [...this.#findings.values()];
  }
}
