import { imageBytesFor, logFor } from '../../../../daemon/local-path/rules/image-size.ts';
import { figure, printHeader, printRow } from '../../../bench/common/markdown.ts';
import { volumesDirectory } from '../machine.ts';
import { deployPostgres, type Endpoint, runClient, sql } from '../postgres.ts';
import type { Site } from '../site.ts';
import { deleteVolumes, onFirstMachine, waitForProtectedVolumes } from './volumes.ts';

const bytes = 128 * 2 ** 20;
const turnsPerRound = 3;
const load = ['--client=4', '--time=4', '--no-vacuum', '--protocol=prepared', '--skip-some-updates', 'postgres'];

/** Sets a device up as its guide does, and offers it as a volume of the class `plain`. */
async function addPlainDrbd(site: Site): Promise<void> {
  const hosts = site.machines.map(({ name, namespace }) => `on ${name} { address ${namespace.address}:7000; }`);
  const setUp = `set -e; cd ${volumesDirectory}
    fallocate --length ${imageBytesFor(bytes)} plain
    disk=$(losetup --find --show --direct-io=on --sector-size 4096 plain)
    echo "global { usage-count no; } resource plain {
      protocol C; device minor 0; disk $disk; meta-disk internal; ${hosts.join(' ')} }" > /etc/drbd.conf
    drbdadm create-md --force plain; drbdadm up plain`;
  await Promise.all(site.machines.map((machine) => machine.sh(setUp)));
  await site.machineNamed('m1').sh(`set -e; drbdadm wait-connect plain
    drbdadm new-current-uuid --clear-bitmap plain/0; drbdadm primary plain
    mkfs.xfs --unsupported -q -K -l size=${logFor(bytes)} /dev/drbd0; mount --mkdir /dev/drbd0 /plain; chmod 777 /plain`);

  const spec = {
    storageClassName: 'plain',
    capacity: { storage: `${bytes}` },
    accessModes: ['ReadWriteOnce'],
    hostPath: { path: '/plain' },
  };
  await site.server.apply({ apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name: 'plain' }, spec });
}

async function startDatabase(site: Site, name: string, port: number): Promise<Endpoint> {
  const endpoint = { machine: site.machineNamed('m1'), port };
  const pod = { ...onFirstMachine, hostNetwork: true };
  await deployPostgres(site, { name, port, claim: { storageClassName: name, size: `${bytes}` }, pod });
  await site.retry(`${name} answers`, () => sql(endpoint, 'select 1'));
  await runClient(endpoint, 'pgbench', ['--initialize', '--quiet', 'postgres']);
  await transactionsPerSecond(endpoint);
  return endpoint;
}

async function transactionsPerSecond(endpoint: Endpoint): Promise<number> {
  const output = await runClient(endpoint, 'pgbench', load);
  // Its writes must not fall into the next database's turn.
  await sql(endpoint, 'checkpoint');
  return Number(/^tps = ([\d.]+)/m.exec(output)?.[1]);
}

const median = (values: readonly number[]): number => [...values].sort((a, b) => a - b)[values.length >> 1]!;

export async function measurePgbench(site: Site, rounds: number): Promise<void> {
  await Promise.all([addPlainDrbd(site), site.addClass('sized')]);
  const titles = {
    replicated: 'a replicated volume',
    plain: 'plain DRBD (goal: 95%)',
    sized: 'an unreplicated file-backed volume',
  };
  const starts = Object.entries(titles).map(async ([name, title], index) => {
    return { title, endpoint: await startDatabase(site, name, 5440 + index), rates: [] as number[] };
  });
  const databases = await Promise.all(starts);
  await waitForProtectedVolumes(site, 1);

  for (let turn = 0; turn < rounds * turnsPerRound; turn++)
    for (const { endpoint, rates } of databases) rates.push(await transactionsPerSecond(endpoint));

  printHeader(['pgbench on', 'transactions/s, median', 'range', "the replicated volume's share"]);
  for (const { title, rates } of databases) {
    const range = `${figure(Math.min(...rates))} to ${figure(Math.max(...rates))}`;
    const percent = (100 * median(databases[0]!.rates)) / median(rates);
    printRow([title, figure(median(rates)), range, `${percent.toFixed(0)}%`]);
  }

  await deleteVolumes(site);
  await site.machineNamed('m1').sh('umount /plain');
  for (const machine of site.machines) await machine.sh('drbdadm down plain');
}
