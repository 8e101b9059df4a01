import { join } from 'node:path';
import { unlessNotFound } from '../../../daemon/apimachinery/api-error.ts';
import { type HelmChartSpec, helmcharts } from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import { findCondition } from '../../../daemon/apimachinery/conditions.ts';
import { configmaps, rolebindings, secrets, serviceaccounts } from '../../../daemon/apimachinery/types/resources.ts';
import { HelmController } from '../../../daemon/helm/helm-controller.ts';
import { helmOnHost } from '../../../daemon/helm/helm-process.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { runProgram } from '../../../daemon/lib/run-program.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { ManualClock } from '../../../daemon/lib/testing/manual-clock.ts';
import { administrator } from '../../../daemon/node/identities.ts';
import { type InProcessOptions, startInProcessCluster } from '../../../daemon/node/testing/in-process-cluster.ts';
import { helmProgram } from './charts.ts';

export const key = (name: string, namespace = 'default') => ({ namespace, name });

/** The Helm controller with the real helm, on an API server in this process. Retries and `settleMs` wait for `clock`. */
export async function startHelmLab(t, settleMs = 0, server: InProcessOptions['server'] = {}) {
  const cluster = await startInProcessCluster({ server });
  const client = cluster.api.clientFor(administrator);
  const clock = new ManualClock(Date.now());
  const directory = join(cluster.directory, 'runs');
  const logger = createLogger('helm', process.env['BALSA_LOG_LEVEL'] ?? 'silent');
  const api = () => ({ server: cluster.api.url, ca: cluster.ca });
  const staticDirectory = join(cluster.directory, 'static');
  const start = (program: string) => {
    const onHost = helmOnHost({ directory, program, api });
    return new HelmController({
      client,
      clock,
      logger,
      settleMs,
      staticDirectories: [staticDirectory],
      withHelm: (run, use) =>
        onHost(run, (helm) =>
          use({
            ...helm,
            async run(args, timeoutMs) {
              await lab.beforeRun?.(args);
              return helm.run(args, timeoutMs);
            },
          }),
        ),
    });
  };
  const lab = {
    cluster,
    client,
    clock,
    directory,
    staticDirectory,
    /** Is awaited after the controller's checks, before helm starts. */
    beforeRun: undefined as ((args: readonly string[]) => unknown) | undefined,
    controller: start(helmProgram),
    async restart(program = helmProgram) {
      await lab.controller.stop();
      lab.controller = start(program);
    },
    apply(name: string, spec: HelmChartSpec, { resource = helmcharts, namespace = 'default', annotations = {} } = {}) {
      const object = { apiVersion: 'helm.cattle.io/v1', kind: resource.kind, metadata: { name, annotations }, spec };
      return client.patch(resource, key(name, namespace), object, { type: 'apply', fieldManager: 'test', force: true });
    },
    /** Waits for the result of the chart's present spec. */
    outcome: (name: string, pattern = /^(?!Installing)/, namespace = 'default') =>
      eventually(
        `${name}: ${pattern}`,
        async () => {
          const { metadata, status } = await client.get(helmcharts, key(name, namespace));
          const ready = findCondition(status?.conditions, 'Ready');
          const text = `${ready?.reason}: ${ready?.message}`;
          if (ready?.observedGeneration !== metadata.generation || !pattern.test(text)) throw new Error(text);
          return text;
        },
        60_000,
        50,
      ),
    async deploy(name: string, spec: HelmChartSpec, namespace = 'default') {
      await lab.apply(name, spec, { namespace });
      return lab.outcome(name, undefined, namespace);
    },
    async remove(name: string, namespace = 'default') {
      await client.delete(helmcharts, key(name, namespace));
      await eventually(
        `${name} is gone`,
        async () => !(await unlessNotFound(client.get(helmcharts, key(name, namespace)))),
      );
    },
    rendered: (name: string, namespace = 'default') => unlessNotFound(client.get(configmaps, key(name, namespace))),
    values: async (name: string, namespace = 'default') =>
      JSON.parse((await lab.rendered(name, namespace)).data.values),
    revisions: async (name: string) => (await client.list(secrets, { labelSelector: `name=${name}` })).items.length,
    mergePatch: (resource, key, patch: object, as = client) => as.patch(resource, key, patch, { type: 'merge' }),
    /** Returns a client of a user who has all rights in the namespace `default`. */
    async namespaceAdmin(name: string) {
      const apiGroup = 'rbac.authorization.k8s.io';
      const roleRef = { apiGroup, kind: 'ClusterRole', name: 'cluster-admin' };
      await client.create(rolebindings, { metadata: key(name), roleRef, subjects: [{ apiGroup, kind: 'User', name }] });
      const user = cluster.api.clientFor({ name, groups: ['system:authenticated'] });
      await eventually('the binding', () => user.list(secrets, { namespace: 'default' }));
      return user;
    },
    secret: (name: string, stringData: object) => client.create(secrets, { metadata: key(name), stringData }),
    helm: async (...args: string[]) =>
      (await runProgram(helmProgram, args, { env: { HOME: cluster.directory, KUBECONFIG: cluster.kubeconfig } }))
        .stdout,
  };
  t.teardown(async () => {
    await lab.controller.stop();
    await cluster.stop();
  });
  await client.create(serviceaccounts, { metadata: key('default') });
  await eventually('the CRDs', () => client.list(helmcharts));
  return lab;
}
