import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestingHttp } from '../../../daemon/api/testing/http.ts';
import { freePorts } from '../../harness/debian-etcd.ts';
import { startKubeApiserver } from '../../rigs/differential/kube-apiserver.ts';
import { findProgram, programPath } from '../../rigs/differential/programs.ts';
import { apiserverEtcd } from '../common/apiserver-etcd.ts';
import { printNote } from '../common/markdown.ts';
import { startServer, versionOf } from '../common/processes.ts';
import { sized } from '../common/size.ts';
import { type BenchServer, each, kibibyte, type Load } from './bench-server.ts';

/** A row of the bench. */
export interface Measurement {
  readonly title: string;
  readonly load: Load;
  /** A namespace that must have ConfigMaps for it to delete. */
  readonly empties: string | undefined;
}

/** ConfigMaps in the namespaces that are listed and written. */
export const itemCount = sized(3000, 100);
/** So many that a run does not come to their end. */
const deletable = sized(30_000, 1000);

/**
 * Requests per second of kube-apiserver by title, on an etcd that is spared its fsync. It has ended when this returns. Empty where it
 * is missing, or with `BALSA_BENCH_ORIGINAL=no`.
 */
export async function measureUpstream(
  bench: BenchServer,
  measurements: readonly Measurement[],
): Promise<Map<string, number>> {
  const rates = new Map<string, number>();
  if (process.env['BALSA_BENCH_ORIGINAL'] === 'no' || findProgram('kube-apiserver') === undefined) return rates;
  printNote(
    `kube-apiserver ${versionOf(programPath('kube-apiserver'))} on etcd ${versionOf(apiserverEtcd())} without fsync.`,
  );
  const directory = mkdtempSync(join(tmpdir(), 'balsa-bench-'));
  const [endpoint = '', peer] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const etcd = await startServer(
    apiserverEtcd(),
    [
      `--data-dir=${directory}/etcd`,
      `--listen-client-urls=http://${endpoint}`,
      `--advertise-client-urls=http://${endpoint}`,
      `--listen-peer-urls=http://${peer}`,
      '--unsafe-no-fsync',
    ],
    directory,
  );
  try {
    const upstream = await startKubeApiserver(bench.server, endpoint);
    const http = new TestingHttp(upstream.server);
    const fill = async (name: string, count: number) => {
      await http.post('/api/v1/namespaces', { metadata: { name } });
      await each(count, (index) =>
        http.post(`/api/v1/namespaces/${name}/configmaps`, { metadata: { name: `item-${index}` }, data: kibibyte }),
      );
    };
    await fill('lists', itemCount);
    await fill('written', itemCount);
    await fill('created', 0);
    for (const { title, load, empties } of measurements) {
      if (empties !== undefined) await fill(empties, deletable);
      const { count, seconds, errors } = await bench.run({
        ...load,
        port: Number(new URL(upstream.server.api.url).port),
      });
      if (errors > 0) console.log(`${title}: kube-apiserver has refused ${errors} requests`);
      else rates.set(title, count / seconds);
    }
    await http.close();
    await upstream.stop();
  } finally {
    await etcd.stop();
    rmSync(directory, { recursive: true });
  }
  return rates;
}
