import type { PodFields } from '../../../../daemon/apimachinery/testing/objects.ts';
import type { Connection } from './connection.ts';
import type { Write } from './judge.ts';

/** A client's conversation with a program, on one connection. */
export interface Session {
  /** Resolves when the program has acknowledged the write. */
  write(id: string): Promise<Pick<Write, 'writer' | 'writerStartedAt'>>;
  storedIds(): Promise<string[]>;
}

/** A real program that runs as the only replica of a Deployment. */
export interface Program {
  readonly name: string;
  /** Where its data is. A claim is mounted at /data. */
  readonly storage: 'local claim' | 'NFS claim' | 'memory';
  readonly port: number;
  readonly exposedBy: 'node port' | 'host port';
  /** Between two writes of a client. */
  readonly pauseMs: number;
  readonly pod: PodFields;
  open(connection: Connection): Promise<Session>;
  /** Returns the writes that the pods have made without a client, from their directory on the NAS. */
  ownWrites?(directory: string): Write[];
}

/** The probes that charts and public repositories give their pods. */
export const probesOf = <Handler extends object>(handler: Handler) => ({
  readinessProbe: { ...handler, periodSeconds: 5, timeoutSeconds: 5 },
  livenessProbe: { ...handler, initialDelaySeconds: 30, timeoutSeconds: 5 },
});
