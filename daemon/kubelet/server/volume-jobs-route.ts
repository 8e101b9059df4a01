import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { type Identity, isClusterAdministrator } from '../../apimachinery/identity.ts';
import { readText } from '../../transport/http/client.ts';
import { type JobHost, type JobRunner, loadJobRunner } from '../../volumes/entries/node/index.ts';
import {
  type JobReply,
  type JobRequest,
  jobStreamProtocol,
  type StreamJobs,
} from '../../volumes/operations/rules/job.ts';
import type { KubeletContext } from '../context.ts';
import { urlOf } from './access.ts';
import { HttpError } from './http-error.ts';

interface RouteHost extends JobHost {
  readonly kubelet: KubeletContext;
}

const maxRequestBytes = 1 << 20;

function admit(request: IncomingMessage, caller: Identity): void {
  if (!isClusterAdministrator(caller)) throw new HttpError(403, 'only the leader may use this path');
  if (request.method !== 'POST') throw new HttpError(405, 'Method Not Allowed');
}

/** Serves `POST /volume-jobs`. The jobs' code is loaded for the first request. */
export class VolumeJobsRoute implements StreamJobs {
  readonly #host: RouteHost;
  #runner: Promise<JobRunner> | undefined;

  constructor(host: RouteHost) {
    this.#host = host;
  }

  async handle(request: IncomingMessage, caller: Identity): Promise<JobReply> {
    admit(request, caller);
    if (this.#host.kubelet.simulation !== undefined) return { state: 'Failed', error: 'a simulated node has no files' };
    const body = await readText(request, maxRequestBytes);
    return (await this.#load()).poll(JSON.parse(body));
  }

  /** Starts a job whose stream is this connection. The request is in the query, because an upgrade has no body. */
  async upgrade(request: IncomingMessage, socket: Duplex, caller: Identity): Promise<void> {
    admit(request, caller);
    const job = urlOf(request).searchParams.get('request');
    if (job === null || request.headers.upgrade !== jobStreamProtocol || this.#host.kubelet.simulation !== undefined)
      throw new HttpError(400, 'not a request for a stream that this node serves');
    await (await this.#load()).startWithStream(JSON.parse(job), () => {
      socket.write(`HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${jobStreamProtocol}\r\n\r\n`);
      return socket;
    });
  }

  async startWithStream(request: JobRequest, stream: Duplex): Promise<void> {
    await (await this.#load()).startWithStream(request, () => stream);
  }

  #load(): Promise<JobRunner> {
    this.#runner ??= loadJobRunner(this.#host);
    return this.#runner;
  }

  async stop(): Promise<void> {
    await (await this.#runner)?.stop();
  }
}
