import type { IncomingMessage } from 'node:http';
import { type Identity, isClusterAdministrator } from '../../apimachinery/identity.ts';
import type { JobReply } from '../../apimachinery/volume-job.ts';
import { textChunks } from '../../transport/http/client.ts';
import { HttpError } from '../server/http-error.ts';
import type { JobHost } from './job.ts';
import type { JobRunner } from './job-runner.ts';

const maxRequestBytes = 1 << 20;

/** Serves `POST /volume-jobs`. The jobs' code is loaded for the first request. */
export class VolumeJobsRoute {
  readonly #host: JobHost;
  #runner: Promise<JobRunner> | undefined;

  constructor(host: JobHost) {
    this.#host = host;
  }

  async handle(request: IncomingMessage, caller: Identity): Promise<JobReply> {
    if (!isClusterAdministrator(caller)) throw new HttpError(403, 'only the leader may use this path');
    if (request.method !== 'POST') throw new HttpError(405, 'Method Not Allowed');
    if (this.#host.kubelet.simulation !== undefined) return { state: 'Failed', error: 'a simulated node has no files' };
    let body = '';
    for await (const chunk of textChunks(request, maxRequestBytes)) body += chunk;
    this.#runner ??= Promise.all([import('./job-runner.ts'), import('./job-table.ts')]).then(
      ([{ JobRunner }, { jobs }]) => new JobRunner(this.#host, jobs),
    );
    return (await this.#runner).poll(JSON.parse(body));
  }

  async stop(): Promise<void> {
    await (await this.#runner)?.stop();
  }
}
