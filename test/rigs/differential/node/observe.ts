import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isObject } from '../../../../daemon/apimachinery/json-value.ts';
import type { ContainerStatus, Event, Pod } from '../../../../daemon/apimachinery/types/core-v1.ts';
import { cgroupMount, slicePath } from '../../../../daemon/host/cgroup-names.ts';
import { hasCgroup2 } from '../../../../daemon/kubelet/runtime/containerd/config.ts';
import type { CreateContainerRequest } from '../../../../proto/generated/cri/runtime/v1/api.ts';
import { containerView, environment, logLines } from './container-view.ts';
import type { Lab } from './lab.ts';

/** What is compared of a pod at one moment, by section: `status`, `events`, `sandbox`, `create <container>` and so on. */
export type Observation = Record<string, unknown>;

/** What two runs cannot agree on. */
const accidents: readonly (readonly [RegExp, string])[] = [
  [/\b[\da-f]{64}\b/g, '<id>'],
  [/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g, '<uid>'],
  [/\b20[2-9]\d-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)/g, '<time>'],
  [/\.\.20\d\d(_\d\d){5}[.\w]+/g, '..<time>'],
  [/10\.244\.\d+\.\d+/g, '<pod IP>'],
  [/kube-api-access-\w{5}/g, 'kube-api-access'],
  [/(\bcontainers\/[\w-]+\/)[\da-f]{8}/g, '$1<any>'],
  [/\/balsa-bench-[\da-f]+/g, ''],
  [/"hostId":\d+/g, '"hostId":"<any>"'],
  [/("io\.kubernetes\.container\.hash":")\w+/g, '$1<any>'],
  [/import-\d{4}-\d\d-\d\d/g, 'import'],
];

/** Messages whose presence says something even if all their fields are zero. */
const meaningfulWhenEmpty = ['runAsUser', 'runAsGroup', 'seccomp', 'apparmor'];

/** A protobuf message without the fields that are not on the wire. */
export function sent(value: unknown): unknown {
  if (typeof value === 'bigint') return Number(value);
  if (Array.isArray(value)) return value.map(sent);
  if (!isObject(value)) return value;
  const isEmpty = (key: string, field: unknown): boolean =>
    !field || (typeof field === 'object' && Object.keys(field).length === 0 && !meaningfulWhenEmpty.includes(key));
  const fields = Object.entries(value).map(
    ([key, field]) => [key, key === 'supplementalGroups' ? (sent(field) as number[]).sort() : sent(field)] as const,
  );
  return Object.fromEntries(fields.filter(([key, field]) => !isEmpty(key, field)));
}

const keyed = <T>(items: readonly T[] | undefined, key: keyof T): object =>
  Object.fromEntries((items ?? []).map(({ [key]: name, ...rest }) => [name, rest]));

export const containerStatuses = ({ status }: Pod): ContainerStatus[] => [
  ...(status?.initContainerStatuses ?? []),
  ...(status?.containerStatuses ?? []),
  ...(status?.ephemeralContainerStatuses ?? []),
];

const isCrashLooping = (status?: ContainerStatus): boolean => status?.state?.waiting?.reason === 'CrashLoopBackOff';

/** Without the kubelet's wording. What a container wrote itself stays, shortened to its ends and its length. */
function podStatus(pod: Pod): unknown {
  const { conditions, containerStatuses: _, initContainerStatuses, ephemeralContainerStatuses, ...rest } = pod.status!;
  const containers = containerStatuses(pod).map((status) =>
    isCrashLooping(status) ? { ...status, restartCount: '<any>' } : status,
  );
  const status = {
    ...rest,
    conditions: keyed(conditions, 'type'),
    order: containers.map(({ name }) => name).join(' '),
    containers: keyed(containers, 'name'),
  };
  const text = JSON.stringify(status, function (this: { reason?: string; exitCode?: number }, key, value) {
    if (value === null) return undefined;
    if (key !== 'message') return value;
    if (this.exitCode === undefined || !['Completed', 'Error'].includes(this.reason ?? '')) return undefined;
    return value.length > 80 ? `${value.slice(0, 20)}<${value.length} in all>${value.slice(-20)}` : value;
  });
  return JSON.parse(text);
}

/** These also come by chance, on a slow machine. They are compared only for a pod that waits for them. */
const chanceEvents = ['Unhealthy', 'BackOff', 'FailedMount', 'FailedSync', 'NetworkNotReady', 'Waiting'];

function eventSet(events: readonly Event[], awaited: readonly string[]): object {
  const compared = events.filter(({ reason = '' }) => !chanceEvents.includes(reason) || awaited.includes(reason));
  const names = compared.map(({ reason, involvedObject, type }) => [
    `${reason} ${involvedObject.fieldPath ?? 'pod'}`,
    type,
  ]);
  return Object.fromEntries(names.sort());
}

const cgroupFiles = hasCgroup2()
  ? [
      'cpu.weight',
      'cpu.max',
      'memory.max',
      'memory.min',
      'memory.high',
      'memory.swap.max',
      'memory.oom.group',
      'pids.max',
    ]
  : [
      'cpu.shares',
      'cpu.cfs_quota_us',
      'cpu.cfs_period_us',
      'memory.limit_in_bytes',
      'memory.memsw.limit_in_bytes',
      'pids.max',
    ];

function cgroup(path: string): object {
  const values = cgroupFiles.flatMap((name) => {
    const file = join(cgroupMount, hasCgroup2() ? '' : name.split('.')[0]!, path, name);
    return existsSync(file)
      ? [
          [
            name,
            readFileSync(file, 'utf8')
              .trim()
              .replace(/^\d{19}$/, 'max'),
          ],
        ]
      : [];
  });
  return Object.fromEntries(values);
}

/** Each runtime and cgroup driver makes another name of the id. */
function containerCgroup(parent: string, id: string): string {
  const names = [`crio-${id}`, `crio-${id}.scope`, `docker-${id}.scope`];
  const exists = (name: string) => existsSync(join(cgroupMount, hasCgroup2() ? '' : 'memory', parent, name));
  return join(parent, names.find(exists) ?? id);
}

/** The latest request for each container of the pod, in the order of their names. */
function creations(pod: Pod, { calls }: Lab): Map<string, CreateContainerRequest> {
  const own = calls.createContainer.filter(({ request }) => request.sandboxConfig?.metadata?.uid === pod.metadata.uid);
  const latest = new Map(own.map(({ request }) => [request.config!.metadata!.name, request]));
  return new Map([...latest].sort(([left], [right]) => (left < right ? -1 : 1)));
}

const logPath = ({ sandboxConfig, config }: CreateContainerRequest): string =>
  join(sandboxConfig!.logDirectory, config!.logPath);

/** Whether every running container has printed all that it sees, and would exit on a signal. */
export function hasPrinted(pod: Pod, lab: Lab): boolean {
  const created = creations(pod, lab);
  return containerStatuses(pod).every(
    ({ name, state }) => state?.running === undefined || logLines(logPath(created.get(name)!)).includes('waiting'),
  );
}

/** A burstable container's score depends on the node's memory. Its rank among those of its pod does not. */
function oomScore(score: bigint, all: readonly bigint[]): number | string {
  if (score <= 0n || score === 1000n) return Number(score);
  return `rank ${new Set(all.filter((other) => other < score)).size}`;
}

function containerSections(pod: Pod, lab: Lab): Observation {
  const sections: Observation = {};
  const created = creations(pod, lab);
  const scores = [...created.values()].map(({ config }) => config!.linux!.resources!.oomScoreAdj);
  const owners = new Map<string, string>();
  for (const [name, request] of created) {
    // Which attempt is the latest depends on the moment.
    if (isCrashLooping(containerStatuses(pod).find((status) => status.name === name))) continue;
    const { envs, mounts, linux, annotations, ...config } = request.config!;
    const variables = envs.map(({ key, value }) => [key, String(value)] as const);
    const resources = { ...linux!.resources, oomScoreAdj: oomScore(linux!.resources!.oomScoreAdj, scores) };
    const security = linux!.securityContext!;
    sections[`create ${name}`] = {
      ...(sent({ ...config, resources }) as object),
      annotations: Object.fromEntries(
        Object.entries(annotations).map(([key, text]) => [key, /^[[{]/.test(text) ? JSON.parse(text) : text]),
      ),
      security: sent({
        ...security,
        // These depend on the machine's CPUs.
        maskedPaths: security.maskedPaths.filter((path) => !path.endsWith('/thermal_throttle')).join(' '),
        readonlyPaths: security.readonlyPaths.join(' '),
      }),
      environment: environment(variables, lab),
      mounts: sent(keyed(mounts, 'containerPath')),
    };
    sections[`view ${name}`] = containerView(name, logPath(request), lab, owners);
    const { state, containerID = '' } = containerStatuses(pod).find((status) => status.name === name) ?? {};
    if (state?.running === undefined) continue;
    const { cgroupParent } = request.sandboxConfig!.linux!;
    const parent = cgroupParent.endsWith('.slice') ? slicePath(cgroupParent) : cgroupParent;
    sections['cgroup'] = cgroup(parent);
    sections[`cgroup ${name}`] = cgroup(containerCgroup(parent, containerID.split('//')[1]!));
  }
  return sections;
}

/** The exec probes and hooks, and the first timeout that each container was stopped with. */
function laterCalls(pod: Pod, { calls }: Lab): Observation {
  const names = new Map(
    calls.createContainer
      .filter(({ request }) => request.sandboxConfig?.metadata?.uid === pod.metadata.uid)
      .map(({ request: { config }, response }) => [
        response?.containerId,
        `${config!.metadata!.name}#${config!.metadata!.attempt}`,
      ]),
  );
  // What is left of a grace period depends on how long the hooks took.
  const rounded = (seconds: bigint): number =>
    seconds <= 2n ? Number(seconds) : Math.ceil(Number(seconds) / 100) * 100;
  const stops = calls.stopContainer.flatMap(({ request: { containerId, timeout } }) =>
    names.has(containerId) ? [[names.get(containerId), rounded(timeout)]] : [],
  );
  const commands = calls.execSync.flatMap(({ request: { containerId, cmd, timeout } }) =>
    names.has(containerId) ? [[`${names.get(containerId)!.split('#')[0]}: ${cmd.join(' ')}`, Number(timeout)]] : [],
  );
  return { stops: Object.fromEntries(stops.reverse()), commands: Object.fromEntries(commands) };
}

/** `deleted`: its containers and cgroups are on their way out, so only the API and the calls are looked at. */
export function observe(pod: Pod, events: readonly Event[], awaited: readonly string[], deleted: boolean, lab: Lab) {
  const { uid, name } = pod.metadata;
  const isOwn = (config?: { metadata?: { uid: string } }): boolean => config?.metadata?.uid === uid;
  const pulls = lab.calls.pullImage.filter(({ request }) => isOwn(request.sandboxConfig));
  const sections: Observation = {
    status: podStatus(pod),
    events: eventSet(events, awaited),
    calls: {
      ...laterCalls(pod, lab),
      pulls: Object.fromEntries(pulls.map(({ request }) => [request.image!.image, sent(request.auth ?? {})])),
      requests: Object.fromEntries([...lab.probes].filter(([path]) => path.startsWith(`/${name}/`))),
    },
    ...(!deleted && {
      sandbox: sent(lab.calls.runPodSandbox.find(({ request }) => isOwn(request.config))?.request),
      ...containerSections(pod, lab),
    }),
  };
  return withoutAccidents(sections, lab);
}

export function withoutAccidents(sections: Observation, lab: Lab): Observation {
  const text = JSON.stringify(sections).replaceAll(lab.directory, '');
  return JSON.parse(accidents.reduce((result, [pattern, mark]) => result.replace(pattern, mark), text)) as Observation;
}
