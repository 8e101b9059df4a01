import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ApiServer } from '../../api/api-server.ts';
import { startTestingServer, type TestingServer } from '../../api/testing/server.ts';
import type { SharedInformers } from '../../client/informer.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import { type ControllersOptions, startControllers } from '../../controllers/controllers.ts';
import { discoveryOf } from '../../controllers/served-resources.ts';
import { HollowRuntime } from '../../kubelet/hollow/hollow-runtime.ts';
import { startHollowKubelet } from '../../kubelet/testing/hollow-node.ts';
import { createLogger, type Logger } from '../../lib/logger.ts';
import { startScheduler } from '../../scheduler/scheduler.ts';
import { serviceAccount, systemUser } from '../identities.ts';

export interface InProcessOptions {
  readonly server?: Parameters<typeof startTestingServer>[0];
  /** What differs from a server's controllers; `rows` chooses among them. */
  readonly controllers?: Partial<ControllersOptions>;
  readonly scheduler?: boolean;
  /** Starts the nodes `n1` and `n2`, which have these images and imagine their containers. */
  readonly nodes?: { readonly images: readonly string[] };
  readonly logger?: Logger;
}

export interface InProcessCluster extends TestingServer {
  /** For files of the test; removed with the cluster. */
  readonly directory: string;
  /** What the controllers see. */
  readonly informers: SharedInformers;
  /** Stops all but the API server, which then has their last events. */
  stopComponents(): Promise<void>;
}

interface Stoppable {
  stop(): Promise<void>;
}

const testLogger = createLogger('test', process.env['BALSA_LOG_LEVEL'] ?? 'silent');

/** Starts the API server and the parts that `options` names in this process, each with its own rights. Needs no privileges. */
export async function startInProcessCluster(options: InProcessOptions): Promise<InProcessCluster> {
  const { logger = testLogger } = options;
  const directory = mkdtempSync(join(tmpdir(), 'balsa-in-process-'));
  const server = await startTestingServer(options.server);
  const { api } = server;
  const informers = createSharedInformers(api.clientFor(systemUser('kube-controller-manager')), logger);
  const parts: Stoppable[] = [informers];
  if (options.controllers) {
    const controllers = await startControllers({
      clientFor: (name) => api.clientFor(serviceAccount(name)),
      informers,
      logger,
      rootCa: server.ca,
      signToken: api.signToken,
      clusterPodCidr: '10.244.0.0/16',
      ...discoveryOf(api),
      ...options.controllers,
    });
    parts.push(controllers);
  }
  if (options.scheduler) {
    const client = api.clientFor(systemUser('kube-scheduler'));
    const own = createSharedInformers(client, logger);
    parts.push(own, await startScheduler({ client, informers: own, logger }));
  }
  if (options.nodes) parts.push(...(await startHollowKubelets(api, directory, options.nodes.images)));
  const stopComponents = async (): Promise<void> => {
    for (const part of parts.splice(0).reverse()) await part.stop();
  };
  return {
    ...server,
    directory,
    informers,
    stopComponents,
    async stop() {
      await stopComponents();
      await server.stop();
      rmSync(directory, { recursive: true });
    },
  };
}

/** Adds the nodes `n1` and `n2` to a running API server. */
export function startHollowKubelets(
  api: ApiServer,
  directory: string,
  images: readonly string[],
): Promise<Stoppable[]> {
  return Promise.all(
    ['n1', 'n2'].map((nodeName, index) =>
      startHollowKubelet(new HollowRuntime({ images: [...images] }), {
        client: api.clientFor({ name: `system:node:${nodeName}`, groups: ['system:nodes', 'system:authenticated'] }),
        nodeName,
        nodeIp: `192.0.2.${index + 1}`,
        dataDir: mkdtempSync(join(directory, `${nodeName}-`)),
      }),
    ),
  );
}
