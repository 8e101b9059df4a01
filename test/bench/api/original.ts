import { TestingHttp } from '../../../daemon/api/testing/http.ts';
import { startKubeApiserver } from '../../differential/kube-apiserver.ts';
import { findProgram } from '../../differential/programs.ts';
import { startDebianEtcd } from '../../integration/cluster/debian-etcd.ts';
import { type BenchServer, each, kibibyte, type Load } from './bench-server.ts';

/** A row of the bench. */
export interface Measurement {
  readonly title: string;
  readonly load: Load;
  /** A namespace that must have ConfigMaps for it to delete. */
  readonly empties: string | undefined;
}

/** So many that a run does not come to their end. */
const deletable = 30_000;

/**
 * Requests per second of kube-apiserver by title, on Debian's etcd, which is spared its fsync. It has ended when this returns. Empty where it
 * cannot be installed, or with `BALSA_BENCH_ORIGINAL=no`.
 */
export async function measureOriginal(
  bench: BenchServer,
  measurements: readonly Measurement[],
): Promise<Map<string, number>> {
  const rates = new Map<string, number>();
  if (process.env['BALSA_BENCH_ORIGINAL'] === 'no' || findProgram('kube-apiserver') === undefined) return rates;
  console.log('measuring kube-apiserver first');
  const etcd = await startDebianEtcd();
  try {
    const original = await startKubeApiserver(bench.server, etcd.endpoint);
    const http = new TestingHttp(original.server);
    const fill = async (name: string, count: number) => {
      await http.post('/api/v1/namespaces', { metadata: { name } });
      await each(count, (index) =>
        http.post(`/api/v1/namespaces/${name}/configmaps`, { metadata: { name: `item-${index}` }, data: kibibyte }),
      );
    };
    await fill('lists', 3000);
    await fill('written', 3000);
    await fill('created', 0);
    for (const { title, load, empties } of measurements) {
      if (empties !== undefined) await fill(empties, deletable);
      const { count, seconds, errors } = await bench.run({
        ...load,
        port: Number(new URL(original.server.api.url).port),
      });
      if (errors > 0) console.log(`${title}: kube-apiserver has refused ${errors} requests`);
      else rates.set(title, count / seconds);
    }
    await http.close();
    await original.stop();
  } finally {
    await etcd.stop();
  }
  return rates;
}
