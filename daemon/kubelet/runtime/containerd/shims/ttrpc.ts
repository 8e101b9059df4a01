// The frames of ttrpc, the protocol in which a shim is called.
import { Request, Response } from '../../../../../proto/generated/containerd/shim.ts';
import type { ShimEndpoint } from './shim-process.ts';

const headerBytes = 10;

/** Returns the first request of a connection. */
export function requestFrame({ version }: ShimEndpoint, method: string, payload?: Uint8Array): Buffer {
  const service = `containerd.task.v${version}.Task`;
  const request = Request.encode({ service, method, payload: Buffer.from(payload ?? []) }).finish();
  const header = Buffer.alloc(headerBytes);
  header.writeUInt32BE(request.length, 0);
  header.writeUInt32BE(1, 4); // The stream.
  header.writeUInt8(1, 8); // The type: a request.
  return Buffer.concat([header, request]);
}

/** Returns the payload of a response, or undefined until all its bytes have come. */
export function responsePayload(bytes: Buffer): Buffer | undefined {
  if (bytes.length < headerBytes) return undefined;
  const end = headerBytes + bytes.readUInt32BE(0);
  return bytes.length < end ? undefined : Response.decode(bytes.subarray(headerBytes, end)).payload;
}
