import type { TAP } from 'tap';
import { podSpec } from '../../../daemon/apimachinery/testing/objects.ts';
import { type Json, Rest } from './rest.ts';

/** Starts the built `balsa/testing` with two nodes, for the tests of one file. */
export async function startSimulatedCluster(t: TAP): Promise<Rest> {
  t.setTimeout(600_000);
  const { startCluster } = await import(new URL('../../../bin/testing.js', import.meta.url).href);
  const cluster = await startCluster({ nodes: 2 });
  const rest = Rest.connect(cluster.kubeconfigPath, cluster.server);
  t.teardown(async () => {
    await rest.http.close();
    await cluster.stop();
  });
  return rest;
}

const labels = { app: 'web' };

/** A pod, or a pod template. */
export const webPod = (spec: object = {}, metadata: object = {}): Json => ({
  metadata: { labels, ...metadata },
  spec: podSpec({
    image: 'app:v1',
    container: { name: 'app', ports: [{ name: 'http', containerPort: 8080 }] },
    ...spec,
  }),
});
