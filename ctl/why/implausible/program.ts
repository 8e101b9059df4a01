/** The program of a failing container: its image, its command line and its rights. */

import { statusesOf } from '../../../daemon/apimachinery/pod-containers.ts';
import { typoOf } from '../../../daemon/lib/near-name.ts';
import { topOwner, workloadsIn } from '../checks/pod-owner.ts';
import { hidePasswords, hideSecretValues } from '../secret-values.ts';
import { originOf } from '../settings/settings.ts';
import { shortName, some } from '../words.ts';
import { type Inspected, type Inspection, logged } from './doubt.ts';

const maxCommandLength = 160;

const statusOf = ({ pod, container }: Inspected) => statusesOf(pod).find(({ name }) => name === container.name);

export const programOf = (image = ''): string => /([^/:@]+)(:[^/@]*)?(@.*)?$/.exec(image)?.[1] ?? '';

/** Says that an image is named after a container of another workload, and not after this one. */
export function borrowedImage({
  pod,
  container,
  walk,
}: Pick<Inspected, 'pod' | 'container' | 'walk'>): string | undefined {
  const program = programOf(container.image);
  if (
    container.command ||
    `${container.name} ${pod.metadata.name}`.includes(program) ||
    typoOf(program, [container.name])
  )
    return undefined;
  const owner = workloadsIn(pod.metadata.namespace, walk.facts, { quiet: true }).find(({ spec }) =>
    spec?.template?.spec?.containers.some(({ name, image }) => name !== container.name && image === container.image),
  );
  return owner?.metadata?.uid === topOwner(pod, walk.facts).metadata?.uid
    ? undefined
    : owner && `container ${container.name} has the image ${container.image}, as ${shortName(owner)} does`;
}

const image: Inspection = (inspected) => {
  const summary = inspected.suspicion && borrowedImage(inspected);
  const { container, pod, walk } = inspected;
  // One image often serves several roles, which its arguments then tell apart.
  const isOthers = (): boolean =>
    container.args === undefined &&
    statusOf(inspected)?.ready === false &&
    workloadsIn(pod.metadata.namespace, walk.facts, { quiet: true }).some(({ spec }) =>
      spec?.template?.spec?.containers.some(
        ({ name, image }) => image === container.image && name === programOf(image),
      ),
    );
  return summary
    ? [{ weight: isOthers() ? 'likely' : 'possible', summary, next: 'if another program is meant, correct image' }]
    : [];
};

const privilegedPort: Inspection = ({ pod, container, complaints }) => {
  const line = complaints.find(
    (one) => /bind|listen/i.test(one) && /denied|EACCES/i.test(one) && !/unix|\.sock/.test(one),
  );
  if (line === undefined) return [];
  const user = container.securityContext?.runAsUser ?? pod.spec.securityContext?.runAsUser;
  const sysctls = some(pod.spec.securityContext?.sysctls?.map(({ name, value }) => `${name}=${value}`) ?? []);
  return {
    weight: 'likely',
    summary: `container ${container.name} runs as ${user === undefined ? "the image's user" : `runAsUser ${user}`}, who may not listen on a port below 1024`,
    evidence: [logged(line), `the pod's sysctls: ${sysctls || 'none'}`],
    next: 'use a port from 1024 up, or set net.ipv4.ip_unprivileged_port_start in securityContext.sysctls',
  };
};

/** Where nothing points to one setting, these are the places to look. */
const inputs: Inspection = (inspected) => {
  const { pod, container, settings, suspicion, walk } = inspected;
  const status = statusOf(inspected);
  const { exitCode } = status?.state?.terminated ?? status?.lastState?.terminated ?? {};
  const isConfigured = container.command ?? container.args ?? settings.some(({ type }) => type === 'file');
  // A container that was killed, or that still runs, has not refused its command line.
  const hasEnded = exitCode !== undefined && exitCode < 128;
  const wantsMore = inspected.complaints.some((line) => /usage|argument|option|flag|config|setting/i.test(line));
  if (suspicion === undefined || (!hasEnded && status?.ready) || !(isConfigured || wantsMore)) return [];
  const lines = (['command', 'args'] as const).flatMap((field) =>
    container[field] ? `${field} ${JSON.stringify(container[field])}` : [],
  );
  const [line = ''] = hideSecretValues(
    [hidePasswords(lines.join(' and ').slice(0, 20 * maxCommandLength))],
    pod,
    walk.facts,
  );
  const files = some(settings.filter(({ type, isSecret }) => type === 'file' && !isSecret).map(originOf), 2);
  return [
    `container ${container.name} runs with ${line.slice(0, maxCommandLength) || "the image's own command, and no args"}`,
    ...(files ? [`it reads ${files}`] : []),
  ].map((summary) => ({ weight: 'possible', summary, next: 'compare it with what the image expects' }));
};

export const programInspections: readonly Inspection[] = [privilegedPort, image, inputs];
