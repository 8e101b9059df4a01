import type { Diagnosis } from '../../apimachinery/balsa/pod-diagnosis.ts';
import { isSidecar } from '../../apimachinery/host-ports.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import type { Logger } from '../../lib/logger.ts';
import type { PodFreezes } from '../../volumes/entries/node/index.ts';
import { uidOf } from '../container/labels.ts';
import type { KubeletEvents } from '../events.ts';
import { isRunning, type PodRuntime, sandboxIps } from '../pods/pod-runtime.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { ProbeWorker } from './probe-worker.ts';
import type { ProbeKind, ProbeOutcome, ProbeResults } from './results.ts';

const kinds = ['startup', 'liveness', 'readiness'] as const satisfies readonly ProbeKind[];
/** After a restart of the kubelet a container is what it was found to be before, until a probe says otherwise. */
function knownOutcome(pod: Pod, { name }: Container, id: string, kind: ProbeKind): ProbeOutcome | undefined {
  const { containerStatuses = [], initContainerStatuses = [] } = pod.status ?? {};
  const status = [...containerStatuses, ...initContainerStatuses].find((one) => one.name === name);
  if (status === undefined || !status.containerID?.endsWith(`//${id}`)) return undefined;
  const found = { startup: status.started === true, readiness: status.ready, liveness: false }[kind];
  return found ? 'success' : undefined;
}

const probeOf = (container: Container, kind: ProbeKind) => container[`${kind}Probe`];

/** Runs the probes of all running containers of this node. */
export class ProbeManager implements ProbeResults {
  readonly #runtime: ContainerRuntime;
  readonly #events: KubeletEvents;
  readonly #freezes: PodFreezes;
  readonly #logger: Logger;
  readonly #hostIps: readonly string[];
  readonly #onChange: (uid: string) => void;
  /** Pod uid -> `kind/container id` -> worker. */
  readonly #workers = new Map<string, Map<string, ProbeWorker>>();
  /** `kind/container id` -> worker, of all pods. */
  readonly #byContainer = new Map<string, ProbeWorker>();

  /** By the uid of a static pod: its mirror as it was first seen, with the status that an earlier kubelet wrote. */
  readonly #mirrors = new Map<string, Pod>();

  constructor(options: {
    runtime: ContainerRuntime;
    events: KubeletEvents;
    freezes: PodFreezes;
    logger: Logger;
    hostIps: readonly string[];
    /** A result of one of the pod's probes has changed. */
    onChange: (uid: string) => void;
  }) {
    this.#runtime = options.runtime;
    this.#events = options.events;
    this.#freezes = options.freezes;
    this.#logger = options.logger;
    this.#hostIps = options.hostIps;
    this.#onChange = options.onChange;
  }

  liveness = (id: string): ProbeOutcome => this.#outcome('liveness', id);
  readiness = (id: string): ProbeOutcome => this.#outcome('readiness', id);
  startup = (id: string): ProbeOutcome => this.#outcome('startup', id);

  lastFailure(kind: ProbeKind, id: string): Diagnosis | undefined {
    return this.#byContainer.get(`${kind}/${id}`)?.diagnosis;
  }

  /** Why a probe of a running container keeps failing; first of those that keep it from being ready. */
  lastingFailure(id: string): Diagnosis | undefined {
    return this.lastFailure('startup', id) ?? this.lastFailure('readiness', id) ?? this.lastFailure('liveness', id);
  }

  get workers(): Iterable<ProbeWorker> {
    return this.#byContainer.values();
  }

  #outcome(kind: ProbeKind, id: string): ProbeOutcome {
    return this.#byContainer.get(`${kind}/${id}`)?.outcome ?? 'unknown';
  }

  /** Starts probes of containers that run, and ends those of containers that no longer do. */
  update(pod: Pod, runtime: PodRuntime): void {
    const uid = uidOf(pod);
    const workers = this.#workers.getOrInsertComputed(uid, () => new Map<string, ProbeWorker>());
    const wanted = new Set<string>();
    const [podIp = ''] = pod.spec?.hostNetwork === true ? this.#hostIps : sandboxIps(runtime);
    const candidates = [...(pod.spec?.containers ?? []), ...(pod.spec?.initContainers ?? []).filter(isSidecar)];
    for (const container of candidates) {
      const running = runtime.containers.find((one) => one.name === container.name);
      if (running === undefined || !isRunning(running)) continue;
      const { id, startedAt } = running.status;
      for (const kind of kinds) {
        const probe = probeOf(container, kind);
        if (probe === undefined) continue;
        const key = `${kind}/${id}`;
        wanted.add(key);
        if (workers.has(key)) continue;
        const worker = new ProbeWorker({
          kind,
          probe,
          target: { pod, container, containerId: id, startedAtMs: Number(startedAt / 1_000_000n), podIp },
          runtime: this.#runtime,
          events: this.#events,
          freezes: this.#freezes,
          logger: this.#logger,
          before: knownOutcome(this.#mirrors.get(uid) ?? pod, container, id, kind),
          started: () => container.startupProbe === undefined || this.startup(id) === 'success',
          onChange: () => this.#onChange(uid),
        });
        workers.set(key, worker);
        this.#byContainer.set(key, worker);
      }
    }
    for (const [key, worker] of workers) if (!wanted.has(key)) this.#end(workers, key, worker);
  }

  /** A static pod starts without a status, before its mirror can be read. Returns whether the mirror has changed a result. */
  resumeFrom(uid: string, mirror: Pod): boolean {
    if (this.#mirrors.has(uid)) return false;
    this.#mirrors.set(uid, mirror);
    const succeeded = [...(this.#workers.get(uid)?.values() ?? [])].filter(
      ({ kind, target }) => knownOutcome(mirror, target.container, target.containerId, kind) === 'success',
    );
    return succeeded.map((worker) => worker.resume()).includes(true);
  }

  /** A pod on its way out is not probed for its life any more. */
  stopLiveness(uid: string): void {
    const workers = this.#workers.get(uid) ?? new Map<string, ProbeWorker>();
    for (const [key, worker] of workers) if (!key.startsWith('readiness/')) worker.stop();
  }

  forget(uid: string): void {
    const workers = this.#workers.get(uid) ?? new Map<string, ProbeWorker>();
    for (const [key, worker] of workers) this.#end(workers, key, worker);
    this.#workers.delete(uid);
    this.#mirrors.delete(uid);
  }

  stop(): void {
    for (const uid of [...this.#workers.keys()]) this.forget(uid);
  }

  #end(workers: Map<string, ProbeWorker>, key: string, worker: ProbeWorker): void {
    worker.stop();
    workers.delete(key);
    this.#byContainer.delete(key);
  }
}
