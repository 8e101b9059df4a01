import type { VolumesService } from '../../proto/generated/balsa/control/v1/volumes.ts';
import type { ApiClient } from '../client/api-client.ts';
import { duplex, type Handlers, unary } from '../rpc/call-adapters.ts';
import {
  cancelOperation,
  discardCopy,
  getOperation,
  requestConversion,
  requestMoves,
  setReplicas,
  useCopy,
} from '../volumes/entries/control-api/index.ts';
import { fill, type RunVolumeJob } from './fill-volume.ts';

/** `client` acts as the administrator. */
export const volumeHandlers = (client: () => ApiClient, runJob: RunVolumeJob): Handlers<VolumesService> => ({
  getOperation: unary(({ identity }, request) => getOperation(client(), identity, request)),
  cancelOperation: unary(({ identity }, request) => cancelOperation(client(), identity, request)),
  move: unary(async ({ identity }, { claims, node, force, dryRun }) => ({
    operations: await requestMoves(client(), identity, claims, node, { force, dryRun }),
  })),
  convert: unary(({ identity }, request) => requestConversion(client(), identity, request)),
  setReplicas: unary(({ identity }, request) => setReplicas(client(), identity, request)),
  useCopy: unary(({ identity }, request) => useCopy(client(), identity, request)),
  discardCopy: unary(({ identity }, request) => discardCopy(client(), identity, request)),
  fill: duplex((_, call) => fill(client(), runJob, call), { onlyAdministrators: 'import volumes' }),
});
