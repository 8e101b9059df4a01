import { type ChildProcess, spawn } from 'node:child_process';

export interface EtcdPeer {
  readonly name: string;
  /** `host:port` for the other members. */
  readonly peer: string;
}

export interface EtcdMember extends EtcdPeer {
  readonly clientUrl: string;
  readonly dataDir: string;
  readonly cluster: readonly EtcdPeer[];
}

/** What both etcd and a restore of its snapshot take. */
export const memberFlags = ({ name, peer, dataDir, cluster }: EtcdMember): string[] => [
  `--name=${name}`,
  `--data-dir=${dataDir}`,
  `--initial-advertise-peer-urls=http://${peer}`,
  `--initial-cluster=${cluster.map((each) => `${each.name}=http://${each.peer}`)}`,
];

/** `program` and `args` run etcd; the member's flags follow them. */
export function spawnMember(program: string, args: readonly string[], member: EtcdMember): ChildProcess {
  const flags = [
    ...memberFlags(member),
    `--listen-peer-urls=http://${member.peer}`,
    `--listen-client-urls=${member.clientUrl}`,
    `--advertise-client-urls=${member.clientUrl}`,
    '--log-level=error',
  ];
  return spawn(program, [...args, ...flags], { stdio: 'ignore' });
}
