// What must hold once every fault has ended.
import { operationOf } from '../../../daemon/volumes/operations/rules/operation.ts';
import { peerOf, type Replication, replicationOf } from '../../../daemon/volumes/replication/rules/record.ts';
import { volumesDirectory } from '../../harness/machines/storage-machine.ts';
import type { Cast } from './faults.ts';
import { SafetyViolation } from './history.ts';
import type { Ledger } from './ledger.ts';
import type { ReplicationSite } from './site.ts';

const adviceIntervalMs = 90_000;

/** Such as "m1* Current, m2 Syncing". */
export function describeRecord(record: Replication | undefined): string {
  if (!record?.copies.length) return 'not replicated';
  const copies = record.copies.map(({ node, state }) => `${node}${node === record.primary ? '*' : ''} ${state}`);
  return [...copies, ...(record.request ? [`${record.request.type} to ${record.request.to}`] : [])].join(', ');
}

/** Throws unless the record and both kernels say that there are two current copies, and PostgreSQL commits on the primary. */
export async function protectedCast(site: ReplicationSite, ledger: Ledger): Promise<Cast> {
  const volume = await ledger.volume();
  const record = replicationOf(volume);
  const current = record?.copies.filter(({ state }) => state === 'Current');
  if (record === undefined || current?.length !== 2 || record.request) throw new Error(describeRecord(record));
  if (operationOf(volume)) throw new Error('an operation is in flight');

  const last = ledger.acknowledged.at(-1);
  if (last?.node !== record.primary || Date.now() - last.sentAt > 2000) throw new Error('the primary does not commit');
  for (const machine of site.machines)
    if (!(await site.isReady(machine))) throw new Error(`${machine.name} is not Ready`);

  const [primary, standby] = [
    site.machineNamed(record.primary),
    site.machineNamed(peerOf(record, record.primary)?.node),
  ];
  await primary.sh(`grep 'cs:\\(Connected\\|Verify.\\) ro:Primary/Secondary ds:UpToDate/UpToDate' /proc/drbd`);
  return { site, primary, standby };
}

/** PostgreSQL reads only one copy, and mostly from the page cache. So the rig compares the files of both. */
async function compareCopies({ primary, standby }: Cast, { copies }: Replication): Promise<void> {
  const mountPoint = await primary.sh(`grep -m 1 '^/dev/drbd' /proc/mounts`).then((line) => line.split(' ')[1]);
  const checksums = () =>
    [primary, standby].map((machine) => {
      const { id } = copies.find(({ node }) => node === machine.name)!;
      return machine.sh(`cksum ${volumesDirectory}/.balsa-images/*.${id}/replica`).then((line) => line.split(' ')[0]);
    });

  await primary.sh(`fsfreeze --freeze ${mountPoint}`);
  const [one, other] = await Promise.all(checksums()).finally(() => primary.sh(`fsfreeze --unfreeze ${mountPoint}`));
  if (one === other) return;
  await primary.sh(`grep 'ds:UpToDate/UpToDate' /proc/drbd`);
  throw new SafetyViolation('the two current copies differ');
}

/** Runs the command that `balsactl status` prints for a volume that waits for its user, and returns it. */
async function followAdvice({ server }: ReplicationSite): Promise<string[]> {
  const { stdout } = await server.balsactl('status');
  const command = /balsactl (volume use-copy [\w/-]+(?: --?[\w-]+[ =][\w-]+)*)/.exec(stdout)?.[1];
  if (command === undefined) return [];
  await server.balsactlOutput(...command.split(' '), '--yes');
  return [command];
}

/** Waits for two current copies, and checks them. Returns the advice that it had to follow. */
export async function recover(site: ReplicationSite, ledger: Ledger): Promise<string[]> {
  const followed: string[] = [];
  let askedAt = Date.now();

  async function attempt(): Promise<true> {
    if (Date.now() - askedAt > adviceIntervalMs) {
      askedAt = Date.now();
      followed.push(...(await followAdvice(site)));
    }
    const cast = await protectedCast(site, ledger);
    await ledger.check();
    await compareCopies(cast, (await ledger.record())!);
    return true;
  }

  // A failover that was under way can interrupt the checks. They are then repeated, but a violation is final.
  const result = await site.retry('two current copies', () =>
    attempt().catch((error: unknown) => (error instanceof SafetyViolation ? error : Promise.reject(error))),
  );
  if (result !== true) throw result;
  return followed;
}
