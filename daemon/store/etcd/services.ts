import type { GrpcMethod, StreamMethod, UnaryMethod } from '../../transport/grpc/server.ts';
import type { EmbeddedStore } from '../embedded/embedded-store.ts';
import { authMethods } from './auth.ts';
import { AuthGate } from './auth-gate.ts';
import { clusterMethods } from './cluster.ts';
import { electionMethods } from './election.ts';
import { healthMethods } from './grpc-health.ts';
import { kvMethods } from './kv.ts';
import { LeaderGuard } from './leader-guard.ts';
import { leaseMethods } from './lease.ts';
import { lockMethods } from './lock.ts';
import { maintenanceMethods } from './maintenance.ts';
import { watchMethods } from './watch.ts';

/** The methods of one service by name. */
export interface ServiceMethods {
  readonly unary?: Readonly<Record<string, UnaryMethod>>;
  readonly stream?: Readonly<Record<string, StreamMethod>>;
}

/** etcd's v3 API by path, in front of the embedded store. */
export function etcdMethods(store: EmbeddedStore): Map<string, GrpcMethod> {
  const gate = new AuthGate(store);
  const leaderGuard = new LeaderGuard(store);
  const services: Record<string, ServiceMethods> = {
    'etcdserverpb.KV': kvMethods(store, gate),
    'etcdserverpb.Watch': watchMethods(store, gate),
    'etcdserverpb.Lease': leaseMethods(store, gate),
    'etcdserverpb.Cluster': clusterMethods(store, gate),
    'etcdserverpb.Maintenance': maintenanceMethods(store, gate),
    'etcdserverpb.Auth': authMethods(store, gate),
    'v3lockpb.Lock': lockMethods(store, gate),
    'v3electionpb.Election': electionMethods(store, gate),
    'grpc.health.v1.Health': healthMethods,
  };
  const methods = new Map<string, GrpcMethod>();
  for (const [service, { unary = {}, stream = {} }] of Object.entries(services)) {
    for (const [name, method] of Object.entries(unary)) {
      const path = `/${service}/${name}`;
      methods.set(path, { unary: leaderGuard.unary(path, method) });
    }
    for (const [name, method] of Object.entries(stream)) {
      const path = `/${service}/${name}`;
      methods.set(path, { stream: leaderGuard.stream(path, method) });
    }
  }
  return methods;
}
