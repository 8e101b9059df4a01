// Velero's annotations for backup hooks, as its internal/hook and pkg/podexec read them.
import { parseDuration } from '../../../../apimachinery/duration.ts';
import { isSidecar } from '../../../../apimachinery/host-ports.ts';
import type { Pod } from '../../../../apimachinery/types/core-v1.ts';

export type HookPhase = 'pre' | 'post';

export interface Hook {
  readonly phase: HookPhase;
  readonly container: string;
  readonly command: readonly string[];
  readonly onError: 'Fail' | 'Continue';
  /** The hook's timeout. 0 means no timeout. */
  readonly timeoutMs: number;
  /** True if the hook's container is privileged or has CAP_SYS_ADMIN, and so could freeze a file system. */
  readonly isPrivileged: boolean;
  /** Why the hook cannot run. */
  readonly problem: string | undefined;
  /** Warnings about invalid values, for which the default is used. */
  readonly warnings: readonly string[];
}

const defaultTimeoutMs = 30_000;
/** A longer timeout is none: Node's timers end at 24 days. */
const maxTimeoutMs = 2 ** 30;

/** The keys without a phase are the legacy form of the pre hook. */
const prefixes: Readonly<Record<HookPhase, readonly string[]>> = {
  pre: ['pre.hook.backup.velero.io', 'hook.backup.velero.io'],
  post: ['post.hook.backup.velero.io'],
};

/** Anything but a JSON list is one word, spaces included. Empty for a list that cannot be read. */
function parseCommand(text: string): string[] {
  if (!text.startsWith('[')) return [text];
  try {
    const words = (JSON.parse(text) as unknown[]).map((word) => word ?? '');
    return words.every((word) => typeof word === 'string') ? words : [];
  } catch {
    return [];
  }
}

export function hookOf({ metadata: { annotations = {} }, spec }: Pod, phase: HookPhase): Hook | undefined {
  const prefix = prefixes[phase].find((one) => annotations[`${one}/command`]);
  if (prefix === undefined) return undefined;
  const read = (key: string): string => annotations[`${prefix}/${key}`] ?? '';
  const quote = (key: string): string => `${prefix}/${key} ${JSON.stringify(read(key).slice(0, 100))}`;
  const name = read('container') || (spec.containers[0]?.name ?? '');
  const container = [...spec.containers, ...(spec.initContainers ?? []).filter(isSidecar)].find(
    (one) => one.name === name,
  );
  const { privileged = false, capabilities } = container?.securityContext ?? {};
  const command = parseCommand(read('command'));
  const timeoutMs = parseDuration(read('timeout') || '0');
  const problems = [
    container === undefined && `${quote('container')} is not a container of the pod`,
    command.length === 0 && `${prefix}/command is not a JSON list of strings`,
  ];
  const warnings = [
    !['', 'Fail', 'Continue'].includes(read('on-error')) &&
      `${quote('on-error')} is neither Fail nor Continue, so Fail applies`,
    timeoutMs === undefined && `${quote('timeout')} is no duration, so 30s holds`,
  ];
  const limitMs = timeoutMs || defaultTimeoutMs;
  return {
    phase,
    container: name,
    command,
    onError: read('on-error') === 'Continue' ? 'Continue' : 'Fail',
    timeoutMs: limitMs < 0 || limitMs > maxTimeoutMs ? 0 : limitMs,
    isPrivileged: privileged || capabilities?.add?.some((one) => /^(CAP_)?(SYS_ADMIN|ALL)$/i.test(one)) === true,
    problem: problems.find((text) => text !== false),
    warnings: warnings.filter((text) => text !== false),
  };
}
