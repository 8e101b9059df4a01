// compat(0.2.0): A leader of an earlier release ignores --backup-config, and cannot say so. So every server checks that backup runs begin.
import type { Schedule } from '../../../apimachinery/cron/schedule.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { every } from '../../../lib/periodic.ts';
import { overdueAt, readState } from '../rules/backup-state.ts';

const pollMs = 60_000;

export interface BackupRunWatch {
  problem(): string | undefined;
  stop(): Promise<void>;
}

/** Why the schedule is not being followed, as far as its record shows. */
export async function missedRun(client: ApiClient, schedule: Schedule, clock: Clock): Promise<string | undefined> {
  const { round } = await readState(client);
  if (round !== undefined && clock.now() < overdueAt(round, schedule)) return undefined;
  const since = round === undefined ? '' : ` since ${new Date(round).toISOString()}`;
  return `the leader has begun no backups${since}: upgrade it if it is of an earlier release, and check the servers' clocks`;
}

export function watchBackupRuns(options: {
  client: ApiClient;
  schedule: Schedule;
  clock: Clock;
  logger: Logger;
  isLeader(): boolean;
}): BackupRunWatch {
  const { client, schedule, clock, logger, isLeader } = options;
  let problem: string | undefined;
  const timer = every(pollMs, { logger, isAligned: true }, async () => {
    // If the state cannot be read, as without a quorum, the previous result stays. The store reports a lost quorum itself.
    problem = isLeader() ? undefined : await missedRun(client, schedule, clock).catch(() => problem);
  });
  return { problem: () => (isLeader() ? undefined : problem), stop: () => timer.stop() };
}
