import {
  createFileRegistry,
  type DescMethod,
  type DescService,
  fromBinary,
  fromJson,
  type JsonValue,
  toBinary,
  toJson,
} from '@bufbuild/protobuf';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { etcdDescriptors } from '../../../proto/generated/etcd/descriptors.ts';
import { errorMessage } from '../../lib/errors.ts';
import { own } from '../../lib/own-keys.ts';
import type { Caller, GrpcCall, GrpcMethod, PlainRequest, PlainResponse } from '../../transport/grpc/server.ts';
import { GrpcError, grpcStatus } from '../../transport/grpc/status.ts';
import { maxRequestBytes } from '../embedded/embedded-store.ts';
import { storeCallStatus } from '../store-error-table.ts';
import { sendJson } from './send-json.ts';

/**
 * etcd's API in JSON, as its gRPC gateway has it (https://etcd.io/docs/v3.6/dev-guide/api_grpc_gateway/): the same messages, with bytes in
 * base64, 64-bit integers as strings, and a stream's messages one to a line.
 */
const routes: Readonly<Record<string, string>> = {
  '/kv/range': 'etcdserverpb.KV/Range',
  '/kv/put': 'etcdserverpb.KV/Put',
  '/kv/deleterange': 'etcdserverpb.KV/DeleteRange',
  '/kv/txn': 'etcdserverpb.KV/Txn',
  '/kv/compaction': 'etcdserverpb.KV/Compact',
  '/kv/lease/revoke': 'etcdserverpb.Lease/LeaseRevoke',
  '/kv/lease/timetolive': 'etcdserverpb.Lease/LeaseTimeToLive',
  '/kv/lease/leases': 'etcdserverpb.Lease/LeaseLeases',
  '/watch': 'etcdserverpb.Watch/Watch',
  '/lease/grant': 'etcdserverpb.Lease/LeaseGrant',
  '/lease/revoke': 'etcdserverpb.Lease/LeaseRevoke',
  '/lease/keepalive': 'etcdserverpb.Lease/LeaseKeepAlive',
  '/lease/timetolive': 'etcdserverpb.Lease/LeaseTimeToLive',
  '/lease/leases': 'etcdserverpb.Lease/LeaseLeases',
  '/cluster/member/add': 'etcdserverpb.Cluster/MemberAdd',
  '/cluster/member/remove': 'etcdserverpb.Cluster/MemberRemove',
  '/cluster/member/update': 'etcdserverpb.Cluster/MemberUpdate',
  '/cluster/member/list': 'etcdserverpb.Cluster/MemberList',
  '/cluster/member/promote': 'etcdserverpb.Cluster/MemberPromote',
  '/maintenance/alarm': 'etcdserverpb.Maintenance/Alarm',
  '/maintenance/status': 'etcdserverpb.Maintenance/Status',
  '/maintenance/defragment': 'etcdserverpb.Maintenance/Defragment',
  '/maintenance/hash': 'etcdserverpb.Maintenance/Hash',
  '/maintenance/hashkv': 'etcdserverpb.Maintenance/HashKV',
  '/maintenance/snapshot': 'etcdserverpb.Maintenance/Snapshot',
  '/maintenance/transfer-leadership': 'etcdserverpb.Maintenance/MoveLeader',
  '/maintenance/downgrade': 'etcdserverpb.Maintenance/Downgrade',
  '/auth/enable': 'etcdserverpb.Auth/AuthEnable',
  '/auth/disable': 'etcdserverpb.Auth/AuthDisable',
  '/auth/status': 'etcdserverpb.Auth/AuthStatus',
  '/auth/authenticate': 'etcdserverpb.Auth/Authenticate',
  '/auth/user/add': 'etcdserverpb.Auth/UserAdd',
  '/auth/user/get': 'etcdserverpb.Auth/UserGet',
  '/auth/user/list': 'etcdserverpb.Auth/UserList',
  '/auth/user/delete': 'etcdserverpb.Auth/UserDelete',
  '/auth/user/changepw': 'etcdserverpb.Auth/UserChangePassword',
  '/auth/user/grant': 'etcdserverpb.Auth/UserGrantRole',
  '/auth/user/revoke': 'etcdserverpb.Auth/UserRevokeRole',
  '/auth/role/add': 'etcdserverpb.Auth/RoleAdd',
  '/auth/role/get': 'etcdserverpb.Auth/RoleGet',
  '/auth/role/list': 'etcdserverpb.Auth/RoleList',
  '/auth/role/delete': 'etcdserverpb.Auth/RoleDelete',
  '/auth/role/grant': 'etcdserverpb.Auth/RoleGrantPermission',
  '/auth/role/revoke': 'etcdserverpb.Auth/RoleRevokePermission',
  '/lock/lock': 'v3lockpb.Lock/Lock',
  '/lock/unlock': 'v3lockpb.Lock/Unlock',
  '/election/campaign': 'v3electionpb.Election/Campaign',
  '/election/proclaim': 'v3electionpb.Election/Proclaim',
  '/election/leader': 'v3electionpb.Election/Leader',
  '/election/observe': 'v3electionpb.Election/Observe',
  '/election/resign': 'v3electionpb.Election/Resign',
};

/** The status of HTTP for each of gRPC, as the gateway translates them; any other: 500. */
const httpStatuses = new Map<number, number>([
  [grpcStatus.cancelled, 408],
  [grpcStatus.invalidArgument, 400],
  [grpcStatus.deadlineExceeded, 504],
  [grpcStatus.notFound, 404],
  [grpcStatus.alreadyExists, 409],
  [grpcStatus.permissionDenied, 403],
  [grpcStatus.unauthenticated, 401],
  [grpcStatus.resourceExhausted, 429],
  [grpcStatus.failedPrecondition, 412],
  [grpcStatus.outOfRange, 400],
  [grpcStatus.unimplemented, 501],
  [grpcStatus.unavailable, 503],
]);

const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, Buffer.from(etcdDescriptors, 'base64')));

function describe(route: string): DescMethod {
  const [service = '', name = ''] = route.split('/');
  const description: DescService | undefined = registry.getService(service);
  const method = description?.methods.find((each) => each.name === name);
  if (method === undefined) throw new Error(`there is no description of ${route}`);
  return method;
}

/** Base64 takes a third more than the bytes, and names take some. */
const maxBodyBytes = 2 * maxRequestBytes;

/** Answers one request: `path` is what follows the API's version. */
export async function serveJson(
  methods: ReadonlyMap<string, GrpcMethod>,
  path: string,
  request: PlainRequest,
  response: PlainResponse,
): Promise<void> {
  const route = own(routes, path);
  if (route === undefined || request.method !== 'POST') {
    response.writeHead(route === undefined ? 404 : 405, { 'content-type': 'text/plain; charset=utf-8' });
    response.end(route === undefined ? 'Not Found\n' : 'Method Not Allowed\n');
    return;
  }
  const description = describe(route);
  const method = methods.get(`/${route}`)!;
  // As with etcd, who shows a certificate is nobody in particular here: a token says who calls.
  const gone = new AbortController();
  response.on('close', () => gone.abort());
  const caller: Caller = { headers: request.headers, commonName: undefined, gone: gone.signal };
  try {
    const message = encodeRequest(description, await readBody(request));
    if ('stream' in method) serveStream(description, method.stream, caller, message, response);
    else sendJson(response, 200, decodeResponse(description, await method.unary(message, caller)));
  } catch (error) {
    const { status, message } = storeCallStatus(error);
    sendJson(response, httpStatuses.get(status) ?? 500, { error: message, message, code: status });
  }
}

async function readBody(request: PlainRequest): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > maxBodyBytes) throw new GrpcError(grpcStatus.invalidArgument, 'etcdserver: request is too large');
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

function encodeRequest({ input }: DescMethod, body: string): Buffer {
  try {
    const json = body.trim() === '' ? {} : (JSON.parse(body) as JsonValue);
    return Buffer.from(toBinary(input, fromJson(input, json, { ignoreUnknownFields: true, registry })));
  } catch (error) {
    throw new GrpcError(grpcStatus.invalidArgument, errorMessage(error));
  }
}

function decodeResponse({ output }: DescMethod, message: Uint8Array): JsonValue {
  return toJson(output, fromBinary(output, message), { useProtoFieldName: true, registry });
}

function serveStream(
  description: DescMethod,
  method: (call: GrpcCall) => void,
  caller: Caller,
  request: Buffer,
  response: PlainResponse,
): void {
  let over = false;
  const write = (line: unknown): boolean => {
    // The two kinds of responses declare `write` each in its own way.
    const write: (text: string) => boolean = response.write.bind(response);
    return over || write(`${JSON.stringify(line)}\n`);
  };
  const call: GrpcCall = {
    caller,
    send: (message) => write({ result: decodeResponse(description, message) }),
    // Behind five bytes that say how long it is.
    sendFramed: (framed) => call.send(framed.subarray(5)),
    pause: () => {},
    resume: () => {},
    end: (error) => {
      if (over) return;
      if (error !== undefined) {
        const { status, message } = storeCallStatus(error);
        write({ error: { grpc_code: status, http_code: httpStatuses.get(status) ?? 500, message } });
      }
      over = true;
      response.end();
    },
    onMessage: () => {},
    onEnd: () => call.end(),
    onDrain: () => {},
    onClose: () => {},
  };
  response.writeHead(200, { 'content-type': 'application/json' });
  response.on('drain', () => call.onDrain());
  response.on('close', () => {
    over = true;
    call.onClose();
  });
  method(call);
  call.onMessage(request);
  call.onEnd();
}
