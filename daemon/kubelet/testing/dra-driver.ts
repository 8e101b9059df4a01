import { mkdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type handleUnaryCall, Server } from '@grpc/grpc-js';
import {
  type Claim,
  type Device,
  DRAPluginService,
  type NodePrepareResourcesRequest,
  type NodePrepareResourcesResponse,
} from '../../../proto/generated/dra/v1/api.ts';
import type { ResourceClaim } from '../../apimachinery/types/resource-v1.ts';
import { awaitRegistration, listenGrpc } from './grpc-server.ts';

export interface TestDriverOptions {
  /** The kubelet's directory. */
  readonly root: string;
  readonly name: string;
  /** Tells the sockets of two processes of one driver apart. */
  readonly instance?: string;
  readonly apiVersion?: string;
  /** Returns the claim's devices, or throws. */
  readonly prepare: (claim: Claim) => Promise<Device[]>;
  readonly unprepare?: (claim: Claim) => undefined;
}

export interface TestDriver {
  /** As `prepare <claim>` and `unprepare <claim>`. */
  readonly calls: string[];
  stop(): void;
}

/** A DRA driver as upstream's helper library serves one. Resolves when the kubelet has accepted it. */
export async function startTestDriver(options: TestDriverOptions): Promise<TestDriver> {
  const { root, name, instance = 'dra', apiVersion = 'v1', prepare, unprepare = () => undefined } = options;
  const calls: string[] = [];
  const answering =
    (
      verb: string,
      act: (claim: Claim) => Promise<Device[]> | undefined,
    ): handleUnaryCall<NodePrepareResourcesRequest, NodePrepareResourcesResponse> =>
    async ({ request }, answer) => {
      const claims: NodePrepareResourcesResponse['claims'] = {};
      for (const claim of request.claims) {
        calls.push(`${verb} ${claim.name}`);
        try {
          claims[claim.uid] = { devices: (await act(claim)) ?? [], error: '' };
        } catch (error) {
          claims[claim.uid] = { devices: [], error: (error as Error).message };
        }
      }
      answer(null, { claims });
    };
  const server = new Server();
  const service = Object.entries(DRAPluginService).map(([key, method]) => [
    key,
    { ...method, path: `/k8s.io.kubelet.pkg.apis.dra.${apiVersion}.DRAPlugin/${method.path.split('/')[2]}` },
  ]);
  server.addService(Object.fromEntries(service), {
    nodePrepareResources: answering('prepare', prepare),
    nodeUnprepareResources: answering('unprepare', unprepare),
  });
  const endpoint = `plugins/${name}/${instance}.sock`;
  const told = awaitRegistration(server, {
    type: 'DRAPlugin',
    name,
    endpoint: join('/var/lib/kubelet', endpoint),
    supportedVersions: [`${apiVersion}.DRAPlugin`],
  });
  const sockets = [join(root, endpoint), join(root, `plugins_registry/${instance}-reg.sock`)];
  for (const socket of sockets) {
    mkdirSync(dirname(socket), { recursive: true });
    await listenGrpc(server, `unix://${socket}`);
  }
  const stop = () => {
    server.forceShutdown();
    for (const socket of sockets) rmSync(socket, { force: true });
  };
  const refusal = await told;
  if (refusal === '') return { calls, stop };
  stop();
  throw new Error(refusal);
}

/** What a driver answers for a claim as the API has it: one CDI device of `kind` for each allocated device. */
export const cdiDevicesOf = ({ status }: ResourceClaim, kind: string): Device[] =>
  (status?.allocation?.devices?.results ?? []).map(({ request, pool, device }) => ({
    requestNames: [request],
    poolName: pool,
    deviceName: device,
    cdiDeviceIds: [`${kind}=${device}`],
  }));
