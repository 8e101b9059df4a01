import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';

const maxInFlight = 8;
/** A refusal costs the program nothing, while an accepted connection may appear in its log. */
const recheckMs = { refused: 5000, acceptedOnce: 15_000, unknown: 60_000, accepted: 300_000 };

interface Probe {
  accepts?: boolean;
  dueAt: number;
}

/** Remembers whether pods' ports accept a connection, and tries in the background those that a survey asks for. */
export class PortProbes {
  /** Grows with each result. */
  version = 0;
  readonly #connect: (pod: Pod, port: number) => Promise<boolean>;
  #probes = new Map<string, Probe>();
  #inFlight = 0;

  constructor(connect: (pod: Pod, port: number) => Promise<boolean>) {
    this.#connect = connect;
  }

  /** Returns the look-up for one survey. Ports that the previous survey did not ask for are evicted. */
  forSurvey(now: number): (pod: Pod, port: number) => boolean | undefined {
    const previous = this.#probes;
    this.#probes = new Map();
    return (pod, port) => {
      const key = `${pod.metadata.uid} ${pod.status?.containerStatuses?.map(({ restartCount }) => restartCount)} ${port}`;
      const probe = this.#probes.get(key) ?? previous.get(key) ?? { dueAt: now };
      this.#probes.set(key, probe);
      if (probe.dueAt <= now && this.#inFlight < maxInFlight) void this.#run(probe, pod, port, now);
      return probe.accepts;
    };
  }

  async #run(probe: Probe, pod: Pod, port: number, now: number): Promise<void> {
    probe.dueAt = Number.POSITIVE_INFINITY;
    this.#inFlight++;
    // On a busy node, a late refusal looks like an accepted connection.
    const accepted = probe.accepts ? 'accepted' : 'acceptedOnce';
    // The Service's own page says why a port cannot be tried.
    probe.accepts = await this.#connect(pod, port).catch(() => undefined);
    probe.dueAt = now + recheckMs[probe.accepts === undefined ? 'unknown' : probe.accepts ? accepted : 'refused'];
    this.#inFlight--;
    this.version++;
  }
}
