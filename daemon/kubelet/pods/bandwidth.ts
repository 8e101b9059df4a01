import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { unitsOf } from '../../apimachinery/quantity.ts';
import { podDirectory } from '../../host/pod-directory.ts';
import { errorMessage, ifMissing } from '../../lib/errors.ts';
import { uidOf } from '../container/labels.ts';
import type { KubeletContext } from '../context.ts';
import { readySandbox } from './pod-runtime.ts';
import type { PodState } from './pod-state.ts';

/** Limits the traffic to and from a sandbox, in bits a second; 0 is no limit. */
export type BandwidthLimiter = (sandboxId: string, rates: { ingress: number; egress: number }) => Promise<void>;

/** Applies the pod's bandwidth annotations, once for each sandbox. If that fails, the pod runs without, and an event says why. */
export async function limitBandwidth(context: KubeletContext, { pod, runtime }: PodState): Promise<void> {
  const sandbox = readySandbox(runtime);
  // The sandbox has the annotations that the pod had when it was created.
  const ingress = sandbox?.annotations['kubernetes.io/ingress-bandwidth'];
  const egress = sandbox?.annotations['kubernetes.io/egress-bandwidth'];
  if (sandbox === undefined || (ingress ?? egress) === undefined) return;
  const record = join(podDirectory(context.paths, uidOf(pod)), 'bandwidth-limited');
  try {
    if ((await readFile(record, 'utf8').catch(ifMissing(''))) === sandbox.id) return;
    if (pod.spec.hostNetwork === true) throw new Error("the pod uses the host's network");
    if (context.bandwidthLimiter === undefined)
      throw new Error("this node does not run Balsa's pod network; yours may apply the annotations itself");
    await context.bandwidthLimiter(sandbox.id, { ingress: unitsOf(ingress), egress: unitsOf(egress) });
    await writeFile(record, sandbox.id);
  } catch (error) {
    context.events.pod(pod, 'Warning', 'BandwidthNotLimited', `Cannot limit the bandwidth: ${errorMessage(error)}`);
  }
}
