// balsactl as the source of a copy: the sender of `volume move`, over the control API.

import { Duplex } from 'node:stream';
import type { CopyEnds } from '../../../daemon/volumes/entries/leader/for-migrate.ts';
import { ifInterrupted, sendPass } from '../../../daemon/volumes/entries/node/for-migrate.ts';
import type { CopyPass, PassResult } from '../../../daemon/volumes/operations/rules/copy-pass.ts';
import type { Progress } from '../../../daemon/volumes/operations/rules/operation.ts';
import type { FillRequest } from '../../../proto/generated/balsa/control/v1/volumes.ts';
import { requestsAfter } from '../../client/requests.ts';
import type { VolumesClient } from '../../client/services.ts';
import { type FoundDirectory, survey, viewPath } from './old-directory.ts';

/** Starts a job on the volume's node. The stream is destroyed if the job fails. */
function startJob(
  client: VolumesClient,
  volume: string,
  job: string,
  input: unknown,
  onData?: (bytes: number) => void,
) {
  const requests = requestsAfter<FillRequest>({ volume, job, input: JSON.stringify(input), chunk: Buffer.alloc(0) });
  let resume = (): void => {};
  const stream = new Duplex({
    read: () => resume(),
    write(chunk: Buffer, _, done) {
      onData?.(chunk.length);
      // The chunk is freed afterwards. A failure is the call's.
      requests.write({ volume: '', job: '', input: '', chunk: Buffer.from(chunk) }, () => done());
    },
    final(done) {
      requests.end();
      done();
    },
  });
  const receive = async (): Promise<unknown> => {
    for await (const reply of client.fill(requests)) {
      if (reply.result !== '') return JSON.parse(reply.result);
      const wanted = Promise.withResolvers<void>();
      resume = wanted.resolve;
      if (!stream.push(reply.chunk)) await wanted.promise;
    }
    throw new Error('the server ended the copy without a result');
  };
  return { stream, result: receive().finally(() => stream.destroy()) };
}

export function copyEnds(
  client: VolumesClient,
  volume: string,
  found: FoundDirectory,
  show: (progress: Progress) => void,
): CopyEnds {
  const { signal } = new AbortController();
  async function runPass(pass: CopyPass): Promise<PassResult> {
    let { doneBytes = 0, totalBytes = 0 } = pass.progress ?? {};
    const { stream, result } = startJob(client, volume, 'receive', pass, (bytes) => {
      doneBytes += bytes;
      if (totalBytes > 0) show({ doneBytes: Math.min(doneBytes, totalBytes), totalBytes });
    });
    const sending = sendPass({ stream, path: viewPath, wrap: found.wrap, signal }, pass)
      .then((): PassResult => ({}), ifInterrupted(stream))
      .finally(() => stream.unpipe().resume().end());
    const [received, sent] = await Promise.allSettled([result as Promise<PassResult>, sending]);
    if (received.status === 'rejected') throw received.reason;
    if (sent.status === 'rejected') throw sent.reason;
    return { ...sent.value, ...received.value };
  }
  return {
    signal,
    surveySource: (input) => survey(found, input?.measures === true, signal),
    surveyTarget(size) {
      const { stream, result } = startJob(client, volume, 'survey-target', size);
      stream.end();
      return result;
    },
    runPass,
    report: async (progress) => show(progress),
  };
}
