import { type ComponentReport, isFailing } from '../../apimachinery/balsa/component-report.ts';
import { equalJson } from '../../apimachinery/json-value.ts';
import type { ComponentStatus } from '../../lib/components/component.ts';

/** How long a component must be in a new kind of state before the Node says so. */
const settleMs = { running: 3000, failing: 3000, pending: 30_000 };
/** A component that failed before the kubelet started has this long to fail again. */
const inheritedMs = 15_000;

type Kind = keyof typeof settleMs;

function kindOf(component: ComponentStatus | undefined): Kind {
  if (component === undefined || component.state === 'running') return 'running';
  return isFailing(component) ? 'failing' : 'pending';
}

/** Decides what the Node says of the components. It leaves out what passes within moments, as in a start or a change of settings. */
export class ComponentReporter {
  /** By component: the change that is not reported yet. */
  #changes = new Map<string, { readonly kind: Kind; readonly since: number }>();
  #startedAt: number | undefined;

  /** Whether a change is waiting to be confirmed. */
  get isSettling(): boolean {
    return this.#changes.size > 0;
  }

  next(observed: ComponentReport, reported: ComponentReport | undefined, now: number): ComponentReport {
    this.#startedAt ??= now;
    const isEarly = now - this.#startedAt < inheritedMs;
    const earlier = this.#changes;
    this.#changes = new Map();
    const names = new Set([...observed.components, ...(reported?.components ?? [])].map(({ name }) => name));
    const components = [...names].sort().flatMap((name) => {
      const [current, old] = [observed, reported].map((report) => report?.components.find((one) => one.name === name));
      if (equalJson(current, old)) return old ?? [];
      const kind = kindOf(current);
      const before = earlier.get(name);
      const change = before?.kind === kind ? before : { kind, since: now };
      const isInherited = isEarly && kind === 'running' && kindOf(old) !== 'running';
      this.#changes.set(name, change);
      return (!isInherited && now - change.since >= settleMs[kind] ? current : old) ?? [];
    });
    return { total: observed.total, components };
  }
}
