// The problems that components report. A node says only what is wrong: the summary and the command are chosen here.

import type { Component } from '../../../proto/generated/balsa/control/v1/control.ts';
import { own } from '../../lib/own-keys.ts';
import { clusterComponents, type OfServer } from '../cluster-components.ts';
import { askWhy, type NextStep, oneWord, type Problem, runStatus } from '../problem.ts';
import type { ServerRule } from '../rule.ts';
import { lostNodesOf } from './nodes.ts';

interface Kind {
  summary(node: string): string;
  readonly next?: NextStep;
  /** All nodes that report it have one problem together. */
  readonly isClusterWide?: true;
}

export const kinds: Readonly<Record<string, Kind>> = {
  StoreFilling: { summary: () => 'The store is nearly full', isClusterWide: true },
  Overloaded: { summary: (node) => `Server ${node} is overloaded` },
  SlowDisk: { summary: (node) => `The store's disk on ${node} is slow` },
  NotDelivered: { summary: (node) => `Server ${node} cannot send notifications` },
  DiskFilling: {
    summary: (node) => `A disk of node ${node} is filling up`,
    next: { advice: 'delete files on it, move a volume, or enlarge it', command: ['balsactl', 'volume', 'list'] },
  },
  VolumesExposed: {
    summary: (node) => `Some volumes on node ${node} are open to the host's accounts`,
    next: {
      advice: 'run chmod o= on their directory if no other account needs it, or else clone their claims',
      command: ['balsactl', 'volume', 'list'],
    },
  },
  CertificateEnding: {
    summary: (node) => `A certificate of node ${node} is near its end`,
    next: {
      advice: "check the node's clock, or renew a CA that you have supplied",
      command: ['balsactl', 'cert', 'list'],
    },
  },
  SnapshotsNotEncrypted: {
    summary: () => 'Snapshots leave the servers unencrypted',
    next: {
      advice: 'write a password into a file, keep a copy outside the cluster, and set snapshot-password-file to it',
      command: ['balsactl', 'help', 'config', 'set'],
    },
    isClusterWide: true,
  },
  SnapshotsOnOneDisk: {
    summary: () => 'No snapshot of the cluster is kept on another disk',
    next: {
      advice: 'set up backups with the setting backup-config, or give the schedule a --directory on another disk',
      command: ['balsactl', 'help', 'snapshot', 'schedule'],
    },
    isClusterWide: true,
  },
  NodejsAdvisories: {
    summary: (node) => `The Node.js of ${node} has known security holes`,
    next: {
      advice:
        "upgrade every node to a newer archive, or update the Node.js that runs balsad; until then, let only trusted networks reach Balsa's ports",
    },
    isClusterWide: true,
  },
  NoBackups: {
    summary: () => 'Some volumes have no backup',
    next: {
      advice:
        'set up backups with the setting backup-config, or annotate claims that need none with balsa.io/backup=false',
    },
    isClusterWide: true,
  },
  LiveCopy: { summary: () => 'A backup may be inconsistent' },
};

/** The effect of each component's failure on users. */
export const effects: Readonly<Record<string, string>> = {
  dns: 'pods there may not resolve names',
  proxy: 'connections to Services from there, and to its node ports, may fail',
  network: 'pods there may be cut off',
  'network-policy': 'NetworkPolicies may not be enforced there, and pods may not start',
  haproxy: 'requests to Ingresses and Gateways there may fail',
  announcer: 'load balancer addresses may not answer',
  scheduler: 'no pod gets a node',
  controllers: 'no pods are created or replaced',
};

/** For the rows whose whole message can quote a Secret. */
const fixedCauses: Readonly<Record<string, string>> = {
  helm: 'the chart cannot be installed or upgraded',
  manifests: 'the manifest cannot be applied',
  plugins: 'the plugin does not load, or keeps failing',
  traefik: 'the Ingresses cannot be moved between the built-in proxy and Traefik',
  settings: "the server cannot apply the cluster's settings",
};

/** Every server reports the same of these. */
const ofEveryServer = /^(api\/storage-limit$|settings\/)/;
/** Their parts are named `<namespace>/<name>`, after the objects of users. */
const withNamespacedParts = ['volume-backups', 'helm'];

export const hasWarning = ({ state, kind }: Component): boolean => state === 'running' && Boolean(kind);

/** `isOfServer`: a server has said it. Any other node speaks only of itself. */
function problemOf(component: OfServer<Component>, isOfServer: boolean): Problem {
  const { server, state, message, cause } = component;
  const name = /^[\w./-]{1,320}$/.exec(component.name)?.[0] ?? oneWord(component.name.split('/')[0]) ?? 'unknown';
  const [row = '', namespace, object] = name.split('/');
  const isWarning = state === 'running';
  const kind = own(kinds, component.kind ?? '');
  const isClusterWide = isOfServer && (component.isOfLeader || ofEveryServer.test(name));
  const effect = own(effects, name);
  const summary = `The component ${name} on ${server} ${isWarning ? 'has a warning' : `is ${oneWord(state)}`}`;
  return {
    id: `${isWarning ? 'warning' : 'component'}/${isClusterWide || (isWarning && kind?.isClusterWide) ? '' : `${server}/`}${name}`,
    kind: kind ? component.kind! : isWarning ? 'ComponentWarning' : 'ComponentFailed',
    object: { kind: 'Component', name: `${server}/${name}` },
    level: isWarning ? 'will-break' : 'down',
    summary: kind?.summary(server) ?? `${summary}${effect && !isWarning ? `, so ${effect}` : ''}`,
    cause:
      own(fixedCauses, row) ??
      cause ??
      (message ? 'its message can quote a log, so only balsactl shows it' : 'its start has not ended'),
    next: kind?.next ?? (isOfServer ? runStatus : askWhy({ kind: 'Node', name: server })),
    quoted: message === cause ? undefined : { log: message },
    namespace: isOfServer && withNamespacedParts.includes(row) && object !== undefined ? namespace : undefined,
    node: isClusterWide ? undefined : server,
  };
}

export const componentRule: ServerRule = {
  name: 'components',
  judge(facts) {
    const { components, failing } = clusterComponents(facts.reply, facts.answers);
    const lost = lostNodesOf(facts);
    const servers = new Set(facts.reply.members.map(({ name }) => name));
    // The backups and tasks fail because the repository does.
    const repository = failing.find(({ name, server }) => name === 'volume-backups/repository' && servers.has(server));
    const causes = failing.filter(
      (one) => !repository || one === repository || !one.name.startsWith('volume-backups/'),
    );
    const warnings = components.filter(hasWarning);
    return [...causes, ...warnings]
      .filter(({ server }) => !lost.has(server))
      .map((one) => ({
        ...problemOf(one, servers.has(one.server)),
        mayFollowLostNode: servers.has(one.server) && lost.has(one.neededNode ?? ''),
      }));
  },
};
