// Relays an import: balsactl sends the files of another cluster's volume, and this server passes them on to the node
// that receives them. The server stores nothing.
import { Duplex } from 'node:stream';
import type { FillRequest, FillResponse } from '../../proto/generated/balsa/control/v1/volumes.ts';
import { apiError } from '../apimachinery/api-error.ts';
import { persistentvolumes } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { type ControlCall, firstRequest } from '../rpc/call-adapters.ts';
import type { JobRequest } from '../volumes/operations/rules/job.ts';
import { awaitedDirectoryOf, operationOf } from '../volumes/operations/rules/operation.ts';

/** Runs a job on a node to its end, with `caller` at the other end of its stream, and returns its result. */
export type RunVolumeJob = (
  client: ApiClient,
  job: { readonly node: string; readonly request: JobRequest },
  caller: Duplex | undefined,
  signal: AbortSignal,
) => Promise<unknown>;

type FillCall = ControlCall<FillRequest, FillResponse>;

function streamOf(call: FillCall): Duplex {
  return new Duplex({
    read() {
      call.requests.next().then(
        ({ done, value }) => this.push(done || value.chunk.length === 0 ? null : value.chunk),
        () => this.destroy(),
      );
    },
    write: (chunk: Buffer, _, done) => void call.send({ chunk, result: '' }).then(() => done()),
  });
}

function parseInput(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw apiError('BadRequest', 'input: it is not JSON');
  }
}

export async function fill(client: ApiClient, runJob: RunVolumeJob, call: FillCall): Promise<void> {
  const { volume, job, input } = await firstRequest(call);
  if (volume === '' || !['survey-target', 'receive'].includes(job))
    throw apiError('BadRequest', 'the first message must name a volume, and the job survey-target or receive');
  const operation = operationOf(await client.get(persistentvolumes, { name: volume }));
  if (operation === undefined || awaitedDirectoryOf(operation) === undefined)
    throw apiError('BadRequest', `the volume ${volume} waits for no files`);
  const request = { volume, operation: operation.id, job, input: parseInput(input) };
  const stream = job === 'receive' ? streamOf(call) : undefined;
  try {
    const result = await runJob(client, { node: operation.target.node, request }, stream, call.signal);
    if (stream !== undefined) await new Promise((resolve) => stream.end(resolve));
    await call.send({ chunk: Buffer.alloc(0), result: JSON.stringify(result ?? null) });
  } finally {
    stream?.destroy();
  }
}
