// Both ends of `POST /upgrade` on an agent's kubelet port.
//
// Only the administrator's certificate is accepted. The right to `nodes/proxy` is not enough.
import { NodeRelease, UpgradeStep } from '../../proto/generated/balsa/control/v1/upgrades.ts';
import {
  type AdministratorRoute,
  administratorRoute,
  type KubeletTarget,
  postToAgent,
} from '../rpc/administrator-route.ts';
import type { PeerAccess } from '../rpc/peer-control.ts';
import { type NodeUpgrader, stepTimeoutMs } from './node-upgrader.ts';

/** Both releases without `balsactl upgrade` have this version. */
export const tooOld = { version: '0.1.0', refusal: 'its release is too old for balsactl upgrade' };

export const upgradeRoute = (upgrader: NodeUpgrader): AdministratorRoute =>
  administratorRoute('upgrade', async (body) =>
    NodeRelease.encode(await upgrader.take(UpgradeStep.decode(body))).finish(),
  );

/** `tls` has the administrator's certificate. */
export async function sendToAgent(
  target: KubeletTarget,
  tls: PeerAccess['tls'],
  step: UpgradeStep,
): Promise<NodeRelease> {
  const request = { path: '/upgrade', body: UpgradeStep.encode(step).finish(), timeoutMs: stepTimeoutMs(step) };
  const reply = await postToAgent({ ...target, ...request }, tls);
  return reply === undefined ? NodeRelease.create(tooOld) : NodeRelease.decode(reply);
}
