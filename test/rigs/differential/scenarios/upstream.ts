import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { newKey } from '../../../../daemon/api/testing/certificates.ts';
import { systemClock } from '../../../../daemon/lib/clock.ts';
import { eventually } from '../../../../daemon/lib/testing/eventually.ts';
import { type Program, startProgram } from '../programs.ts';
import { type ControlPlane, settings } from './control-plane.ts';
import { scoreLogFlag, scoresInLog, startTieBreaker } from './node-scores.ts';

async function waitForLog(program: Program, line: RegExp): Promise<void> {
  await eventually(`${line} in the log`, () => line.test(program.log())).catch((cause: unknown) => {
    throw new Error(program.log().slice(-2000), { cause });
  });
}

/** kube-controller-manager and kube-scheduler, with their files and logs below `parent`. */
export const upstreamControlPlane = (parent: string): ControlPlane => ({
  clock: systemClock,
  sleep: (ms) => delay(ms),
  track: (client) => client,
  async start(server, ca, scenario) {
    const directory = mkdtempSync(join(parent, 'upstream-'));
    const file = (name: string, text: string): string => {
      writeFileSync(join(directory, name), text);
      return join(directory, name);
    };
    const common = [
      `--kubeconfig=${server.kubeconfig}`,
      ...['--secure-port=0', '--leader-elect=false', '--kube-api-qps=1000', '--kube-api-burst=1000', '--v=2'],
    ];
    const controllerFlags = [
      '--controllers=*,token-cleaner-controller',
      '--allocate-node-cidrs',
      `--cluster-cidr=${settings.clusterPodCidr}`,
      `--node-monitor-grace-period=${settings.nodeMonitorGraceMs}ms`,
      `--node-startup-grace-period=${settings.nodeStartupGraceMs}ms`,
      `--node-monitor-period=${settings.nodeMonitorPeriodMs}ms`,
      // Upstream's binder notices some changes only at its next resync.
      '--pvclaimbinder-sync-period=1s',
      `--root-ca-file=${file('ca.crt', ca.cert)}`,
      `--cluster-signing-cert-file=${join(directory, 'ca.crt')}`,
      `--cluster-signing-key-file=${file('ca.key', ca.key)}`,
      `--service-account-private-key-file=${file('tokens.key', newKey())}`,
      `--flex-volume-plugin-dir=${join(directory, 'flex')}`,
      ...(scenario.upstreamFlags ?? []),
    ];
    const tieBreaker = scenario.comparesScores ? await startTieBreaker(server.kubeconfig) : undefined;
    const scoreFlags = tieBreaker ? [`--config=${file('scheduler.json', tieBreaker.config)}`, scoreLogFlag] : [];
    const scheduler = startProgram('kube-scheduler', [...common, ...scoreFlags], directory);
    this.scores = () => scoresInLog(scheduler.log());
    const controllers = startProgram('kube-controller-manager', [...common, ...controllerFlags], directory);
    await waitForLog(scheduler, /Caches populated.*v1\.Pod"/);
    await waitForLog(controllers, /Proceeding to collect garbage/);
    return async () => {
      await Promise.all([scheduler.stop(), controllers.stop()]);
      tieBreaker?.stop();
    };
  },
});
