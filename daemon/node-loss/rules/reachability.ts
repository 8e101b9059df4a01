// What a node's components ask its judge of reachability, which is in daemon/node-loss/reachability/.

/**
 * `suspected`: the other node's kernel has not answered for about two seconds. That may steer new traffic, which is
 * easily undone. `lost`: it has answered nowhere for about ten seconds while this node was connected, or the leader
 * agrees. That may also reset connections.
 */
export type Silence = 'suspected' | 'lost';

export interface Unreachable {
  readonly silence: Silence;
  /** `pod-network`: the node still answers at its own address. `machine`: it answers nowhere. */
  readonly part: 'machine' | 'pod-network';
}

/** By node name. A node whose `balsad` has stopped or hangs is reachable. */
export type UnreachableNodes = ReadonlyMap<string, Unreachable>;

export interface ReachabilityWatch {
  /** Replaces the nodes, by name, whose loss the caller could act on. Only such nodes are probed often. */
  follow(nodeNames: Iterable<string>): void;
  /** May include nodes that the caller does not follow. */
  unreachable(): UnreachableNodes;
  stop(): void;
}

export interface Reachability {
  /** `intervalMs`: how often the followed nodes are probed while they answer. Default: every second. */
  watch(onChange: () => void, intervalMs?: number): ReachabilityWatch;
}

/** The way that pods' packets take to another node, in one IP family. */
export interface PodPath {
  readonly peer: string;
  readonly family: 'IPv4' | 'IPv6';
  readonly route: 'direct' | 'vxlan' | 'wireguard';
  /** The peer's pod CIDR. */
  readonly cidr: string;
  /** The two nodes' addresses for probes on this route. */
  readonly from: string;
  readonly to: string;
  /** The first addresses of their pod CIDRs, which they hold on any route. */
  readonly tunnelEnds: { readonly from: string; readonly to: string };
}

/** `unknown`: the node is not followed, or its first probes are under way. */
export type PathState = 'answers' | 'silent' | 'unknown';

/** The judge's findings in detail, for the pod network and the announcer of pool addresses. */
export interface PathJudge extends Reachability {
  /** A node without a path is probed at its own address. */
  setPodPaths(paths: readonly PodPath[]): void;
  podPathState(path: PodPath): PathState;
  /** `silent`: the node answers on no path, and not at its own address. */
  machineState(nodeName: string): PathState;
  /** If not, a firewall may drop the probes. */
  hasEverAnswered(nodeName: string): boolean;
  /** What this node tells the leader of a node whose Lease is late. `unknown`: it abstains. */
  testimonyOn(nodeName: string): PathState;
}
