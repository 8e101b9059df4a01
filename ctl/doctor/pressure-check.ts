import { kubeletSettings } from '../../daemon/config/kubelet-settings.ts';
import type { Config } from '../../daemon/config/options.ts';
import { describeShortage, readSignals } from '../../daemon/kubelet/node/eviction-signals.ts';
import { ThresholdTracker } from '../../daemon/kubelet/node/eviction-thresholds.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import type { Finding } from './finding.ts';

const warning = (found: string, advice: string): Finding => ({ check: 'eviction', verdict: 'warning', found, advice });

/** A node that is below an eviction threshold becomes Ready, but takes no pods. */
export async function examinePressure(config: Config): Promise<Finding[]> {
  if (!config.role.includes('agent')) return [];

  const findings: Finding[] = [];
  const fileSystems = { node: config.dataDir };
  const readings = await readSignals(fileSystems, (error) =>
    findings.push(warning(`cannot be checked: ${errorMessage(error)}`, 'see balsactl status on a server')),
  );

  for (const shortage of new ThresholdTracker(kubeletSettings(config).eviction.thresholds).update(readings)) {
    const found = `this node takes no pods, because ${describeShortage(shortage, fileSystems)}`;
    findings.push(warning(found, 'free some, or give balsactl install a lower threshold in that option'));
  }
  return findings;
}
