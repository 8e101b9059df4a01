import { createHash } from 'node:crypto';
import { ContentService as Content } from '../../../proto/generated/containerd/content.ts';
import { type Image, ImagesService as Images } from '../../../proto/generated/containerd/images.ts';
import { type Lease, LeasesService as Leases } from '../../../proto/generated/containerd/leases.ts';
import { type Info, SnapshotsService as Snapshots } from '../../../proto/generated/containerd/snapshots.ts';
import type { Descriptor, Mount } from '../../../proto/generated/containerd/types.ts';
import { createLogger } from '../../lib/logger.ts';
import { type GrpcMethod, type GrpcServer, type StreamMethod, startGrpcServer } from '../../transport/grpc/server.ts';
import { GrpcError, grpcStatus } from '../../transport/grpc/status.ts';

interface Definition<Request, Response> {
  readonly path: string;
  readonly requestDeserialize: (bytes: Buffer) => Request;
  readonly responseSerialize: (response: Response) => Buffer;
}

interface Blob {
  /** Undefined: the file is lost. */
  data: Buffer | undefined;
  readonly labels: Record<string, string>;
}

/** containerd's services on a Unix socket. Changes are only recorded, and lists come in one message for each entry. */
export class FakeContainerd {
  readonly snapshots: Info[] = [];
  readonly blobs = new Map<string, Blob>();
  readonly images: Image[] = [];
  readonly leases: Lease[] = [];
  readonly mounts: Mount[] = [];
  /** By a method's path. A list fails after its first entry. */
  readonly failures = new Map<string, GrpcError>();
  /** The deletions and changes of labels that were asked for. */
  readonly changes: string[] = [];

  addBlob(mediaType: string, content: object, labels: Record<string, string> = {}): Descriptor {
    const data = Buffer.from(JSON.stringify(content));
    const digest = `sha256:${createHash('sha256').update(data).digest('hex')}`;
    this.blobs.set(digest, { data, labels });
    return { mediaType: `application/vnd.oci.image.${mediaType}`, digest };
  }

  listen(socketPath: string): Promise<GrpcServer> {
    const change = (text: string): object[] => {
      this.changes.push(text);
      return [{}];
    };
    const methods = new Map([
      this.#serve(Snapshots.list, () => this.snapshots.map((info) => ({ info: [info] }))),
      this.#serve(Snapshots.prepare, () => [{ mounts: this.mounts }]),
      this.#serve(Snapshots.usage, () => [{ size: 1n << 20n }]),
      this.#serve(Snapshots.remove, ({ key }) => change(`remove snapshot ${key}`)),
      this.#serve(Content.list, () => [...this.blobs].map(([digest, { labels }]) => ({ info: [{ digest, labels }] }))),
      this.#serve(Content.read, ({ digest }) => this.#chunksOf(digest)),
      this.#serve(Content.update, ({ info }) => change(`label ${JSON.stringify(info?.labels)}`)),
      this.#serve(Content.delete, ({ digest }) => change(`remove blob ${digest}`)),
      this.#serve(Images.list, () => [{ images: this.images }]),
      this.#serve(Images.delete, ({ name }) => change(`remove image ${name}`)),
      this.#serve(Leases.list, () => [{ leases: this.leases }]),
      this.#serve(Leases.create, () => [{}]),
      this.#serve(Leases.delete, ({ id, sync }) => change(sync ? 'collect garbage' : `remove lease ${id}`)),
    ]);
    const logger = createLogger('containerd', 'silent');
    return startGrpcServer({
      host: '',
      port: 0,
      socketPath,
      tls: undefined,
      methods,
      maxMessageBytes: 1 << 20,
      logger,
    });
  }

  #chunksOf(digest: string): { data: Buffer }[] {
    const data = this.blobs.get(digest)?.data;
    if (data === undefined) throw new GrpcError(grpcStatus.notFound, digest);
    return [{ data: data.subarray(0, 10) }, { data: data.subarray(10) }];
  }

  #serve<Request, Response>(
    { path, requestDeserialize, responseSerialize }: Definition<Request, Response>,
    respond: (request: Request) => NoInfer<Response>[],
  ): [string, GrpcMethod] {
    const stream: StreamMethod = (call) => {
      call.onMessage = (request) => {
        try {
          const failure = this.failures.get(path);
          const responses = respond(requestDeserialize(request));
          for (const response of failure ? responses.slice(0, 1) : responses) call.send(responseSerialize(response));
          call.end(failure);
        } catch (error) {
          call.end(error);
        }
      };
    };
    return [path, { stream }];
  }
}
