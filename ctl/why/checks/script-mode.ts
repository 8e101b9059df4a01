import { posix } from 'node:path';
import type { Container, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { Finding } from '../explanation.ts';
import type { Walk } from '../walk.ts';
import { changeTemplate } from './pod-owner.ts';

const sources = ['configMap', 'secret', 'projected'] as const;
const defaultMode = 0o644;
/** Whoever may read it may run it. */
const executable = (mode: number): number => mode | ((mode & 0o444) >> 2);

/** A file of a ConfigMap or Secret that `output` says may not be run. */
export function checkScriptMode(
  pod: Pod,
  container: Container,
  output: readonly string[],
  walk: Walk,
): Finding | undefined {
  const denial = output.findLast((line) => /permission denied|is not executable/i.test(line)) ?? '';
  const paths = denial
    .split(/[\s:"'`]+/)
    .filter((word) => word.includes('/'))
    .map((word) => posix.resolve('/', container.workingDir ?? '', word));
  for (const { name, mountPath, subPath = '' } of container.volumeMounts ?? []) {
    const path = paths.find((one) => `${one}/`.startsWith(posix.join(mountPath, '/')));
    const volume = pod.spec.volumes?.find((one) => one.name === name);
    const type = sources.find((one) => volume?.[one]);
    if (path === undefined || type === undefined) continue;
    const source: { defaultMode?: number; items?: readonly { path: string; mode?: number }[] } = volume![type]!;
    const item = source.items?.find(
      (one) => one.mode !== undefined && one.path === posix.join(subPath, posix.relative(mountPath, path)),
    );
    const mode = item?.mode ?? source.defaultMode ?? defaultMode;
    if (executable(mode) === mode) continue;
    const change = item
      ? { items: source.items?.map((one) => (one === item ? { ...one, mode: executable(mode) } : one)) }
      : { defaultMode: executable(mode) };
    const next = `set ${item ? "the item's mode" : 'defaultMode'} to 0${executable(mode).toString(8)} in volume ${name}`;
    return {
      id: 'CannotStart',
      severity: 'fault',
      summary: `container ${container.name} cannot run ${path}: volume ${name} gives it the mode 0${mode.toString(8)}`,
      evidence: [denial],
      ...changeTemplate(pod, walk, next, { volumes: [{ name, [type]: change }] }),
    };
  }
  return undefined;
}
