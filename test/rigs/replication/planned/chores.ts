// Planned work on one node, by the commands of the guide. A chore that a fault has interrupted can be run again.
import assert from 'node:assert/strict';
import { appendFileSync, mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { persistentvolumeclaims } from '../../../../daemon/apimachinery/types/resources.ts';
import { type SystemdMachine, systemdImage } from '../../../harness/machines/systemd-machine.ts';
import { archiveIn, makeNextRelease } from '../../../harness/sites/release-folder.ts';
import { Controller } from '../../ansible/controller.ts';
import { fetchAnsible, releases } from '../../ansible/releases.ts';
import type { Ledger } from '../ledger.ts';
import { importImage } from '../postgres.ts';
import type { ReplicationSite } from '../site.ts';

export interface Work {
  readonly site: ReplicationSite;
  readonly ledger: Ledger;
  readonly machine: SystemdMachine;
  /** The node of the other copy. */
  readonly other: SystemdMachine;
}

/** Call it while the host's network is in reach. */
export function fetchPlannedWorkTools(): void {
  systemdImage();
  fetchAnsible(releases.newest);
}

const node = ({ site, machine }: Work, command: string, ...flags: string[]) =>
  site.server.balsactlOutput('node', command, machine.name, ...flags);

async function drain(work: Work): Promise<void> {
  await node(work, 'drain');
  await node(work, 'uncordon');
}

async function kubectlDrain({ site, machine }: Work): Promise<void> {
  await site.server.kubectl(['drain', machine.name, '--ignore-daemonsets']);
  // The drain ends with the old pod, and an uncordon at that moment could let the next one come back.
  await site.server.kubectl(['rollout', 'status', 'statefulset/ledger']);
  await site.server.kubectl(['uncordon', machine.name]);
}

async function reboot({ site, machine }: Work): Promise<void> {
  await machine.reboot();
  // The Node may still be Ready from before the reboot.
  await site.retry(`balsad runs on ${machine.name}`, () => machine.sh('systemctl is-active balsad'), 1000);
  await site.retry(`${machine.name} is Ready`, () => site.isReady(machine));
}

async function drainAndReboot(work: Work): Promise<void> {
  await node(work, 'drain');
  await reboot(work);
  await node(work, 'uncordon');
}

/** The second drain begins as soon as the first node is Ready, which is all that the guide waits for. */
async function inTurn(work: Work): Promise<void> {
  await drainAndReboot(work);
  await drainAndReboot({ ...work, machine: work.other, other: work.machine });
}

async function grow({ site, ledger }: Work): Promise<void> {
  const read = () => site.client.get(persistentvolumeclaims, { namespace: 'default', name: ledger.claim });
  const storage = `${Number.parseInt(`${(await read()).spec.resources?.requests?.['storage']}`, 10) + 8}Mi`;
  const patch = { spec: { resources: { requests: { storage } } } };
  await site.server.kubectl(['patch', 'pvc', ledger.claim, '-p', JSON.stringify(patch)]);
  await site.retry('the claim has grown', async () => (await read()).status?.capacity?.['storage'] === storage);
}

/** The command skips the server on the host by itself, because that has no archive. */
async function upgrade({ site, machine }: Work): Promise<void> {
  makeNextRelease(site.share);
  const archive = archiveIn(site.share);
  const skips = site.machines.filter((one) => one !== machine).map(({ name }) => `--skip=${name}`);
  await site.server.balsactlOutput('upgrade', archive, `--snapshot-dir=${site.share}`, ...skips);
  assert.equal(
    await machine.sh('cat /opt/balsa/current/SHA256'),
    readFileSync(`${archive}.sha256`, 'utf8').slice(0, 64),
  );
}

async function joinAgain({ site, machine }: Work): Promise<void> {
  await machine.sh('balsad --clean --keep-volumes --yes');
  await machine.sh(`balsactl install ${(await site.joinFlagsOf(machine)).join(' ')} && sync`);
  await importImage(site);
}

async function leave(work: Work): Promise<void> {
  await work.machine.sh('balsad leave --leave-volumes --yes');
  await joinAgain(work);
}

async function remove(work: Work): Promise<void> {
  await node(work, 'drain');
  await node(work, 'remove', '--yes');
  await work.machine.sh('systemctl stop balsad');
  await joinAgain(work);
}

/**
 * The playbook runs its commands on a server, but the server on the host has neither sshd nor systemd. So the inventory
 * leaves it out. Where the machines are agents, the other machine takes its part, with the administrator's kubeconfig.
 */
async function playbook({ site, machine, other }: Work): Promise<void> {
  const controller = new Controller({
    ansible: fetchAnsible(releases.newest),
    namespace: site.server.namespace,
    directory: mkdtempSync(join(site.share, 'ansible-')),
    user: 'vagrant',
    privateKey: systemdImage().privateKey,
    timeoutMs: 3 * site.options.timeoutMs,
  });
  const [target, helper] = [machine.namespace.address, other.namespace.address];
  const isServer = site.isServer(machine);
  const kubeconfig = '/var/lib/balsa/admin.kubeconfig';
  if (!site.isServer(other))
    await other.sh(`sed s/127.0.0.1/${site.server.namespace.address}/ /mnt${site.server.kubeconfig} > ${kubeconfig}`);

  const inventory = { servers: isServer ? [helper, target] : [helper], agents: isServer ? [] : [target], vars: {} };
  const { code, output } = await controller.run('reboot.yml', inventory, [`--limit=${target}`]);
  appendFileSync(join(site.options.logs, 'ansible.log'), output);
  assert.equal(code, 0, output.slice(-2000));
  if (!site.isServer(other)) await other.sh(`rm ${kubeconfig}`);
}

export const chores = {
  drain,
  'kubectl-drain': kubectlDrain,
  reboot,
  'drain-and-reboot': drainAndReboot,
  'in-turn': inTurn,
  grow,
  upgrade,
  leave,
  remove,
  playbook,
} satisfies Record<string, (work: Work) => Promise<void>>;

export type ChoreName = keyof typeof chores;
