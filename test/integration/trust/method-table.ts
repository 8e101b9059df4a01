// Who may call each method of the control and join APIs. credentials.test.ts tries every credential on every row,
// and fails for a method in proto/balsa/control/ or proto/balsa/join/ that has no row.

import { version } from '../../../daemon/lib/version.ts';
import { proveHolder } from '../../../daemon/membership/join/agent-certificates.ts';
import { agentName, type Credential, type CredentialKind, serverName } from './credentials.ts';

export interface MethodRow {
  /** `<service>/<method>`, and after a space what sets this row apart from others of the method. */
  readonly method: string;
  /** Every other credential must be refused. */
  readonly admits: readonly CredentialKind[];
  /** It is really sent, so make it harmless: any answer but a refusal counts as admitted, such as "not found". */
  readonly request?: object | ((credential: Credential) => object);
}

const administrator = ['administrator'] as const;
/** For methods that act through the Kubernetes API, as the caller. */
const writers = ['cluster-admin by RBAC', 'token of a cluster-admin', ...administrator] as const;
const readers = ['reader of pods and nodes', ...writers] as const;

const pod = { namespace: 'default', pod: 'absent' };
const object = { resource: 'pods', namespace: 'default', name: 'absent' };
const claim = { namespace: 'default', claim: 'absent' };
const member = { member: 'absent' };
const node = { node: 'absent' };
const configMap = '{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"applied"}}';

const joining =
  (fields: object = {}) =>
  ({ token = '' }: Credential) => ({ token, nodeName: 'new', nodeIp: '192.0.2.50', version, ...fields });
const signed = ({ pair }: Credential, text = ''): object =>
  pair === undefined ? {} : { certificate: pair.cert, signature: proveHolder(text, pair.key) };

export const methodRows: readonly MethodRow[] = [
  // Only a proof for the caller's own TLS session: see daemon/membership/join/join-secrets.test.ts.
  { method: 'Join/ProveSecret', admits: [], request: ({ token = '' }: Credential) => ({ proof: Buffer.from(token) }) },
  // Only the id of a replaced store, whoever names it: see daemon/membership/join/replaced-store.test.ts.
  { method: 'Join/CheckReplaced', admits: [], request: { clusterId: 1n } },
  { method: 'Join/JoinAgent', admits: ['agent token', 'server token'], request: joining() },
  { method: 'Join/JoinServer', admits: ['server token'], request: joining({ usesExternalEtcd: true }) },
  { method: 'Join/RenewAgent', admits: ['agent'], request: signed },
  { method: 'Join/ConfirmStep', admits: ['agent'], request: signed },
  {
    method: 'Join/Belong',
    admits: ['agent', "node with a server's name"],
    request: (credential) => signed(credential, credential.pair?.cert),
  },

  { method: 'Control/Status', admits: readers },
  { method: 'Control/Get', admits: readers, request: object },
  { method: 'Control/Watch', admits: writers, request: { resource: 'serviceaccounts', namespace: 'default' } },
  { method: 'Control/Raw', admits: writers, request: { path: '/api/v1/secrets' } },
  { method: 'Control/Apply', admits: writers, request: { documents: configMap, namespace: 'default' } },
  { method: 'Control/Patch', admits: writers, request: { ...object, type: 1, patch: Buffer.from('{}') } },
  { method: 'Control/DryRun', admits: writers, request: { ...object, verb: 3, body: Buffer.from('{}') } },
  {
    method: 'Control/Write',
    admits: writers,
    request: {
      path: '/api/v1/namespaces/default/configmaps?dryRun=All',
      body: Buffer.from('{"metadata":{"name":"written"}}'),
    },
  },
  { method: 'Control/Delete', admits: writers, request: { ...object, resource: 'secrets' } },
  { method: 'Control/Logs', admits: writers, request: pod },
  { method: 'Control/KeptLogs', admits: writers, request: pod },
  {
    method: 'Control/Exec',
    admits: writers,
    request: { request: { $case: 'start', value: { ...pod, container: '', command: ['true'] } } },
  },
  {
    method: 'Control/PortForward',
    admits: writers,
    request: { request: { $case: 'start', value: { ...pod, port: 80 } } },
  },
  { method: 'Control/CreateToken', admits: writers, request: { role: 'server', ttlSeconds: 60n } },
  { method: 'Control/ListTokens', admits: writers },
  { method: 'Control/DeleteToken', admits: writers, request: { id: 'absent' } },
  { method: 'Control/RemoveMember', admits: administrator, request: member },
  { method: 'Control/PromoteMember', admits: administrator, request: member },
  { method: 'Control/DemoteMember', admits: administrator, request: member },
  { method: 'Control/TransferLeader', admits: administrator, request: member },
  { method: 'Control/SaveSnapshot', admits: administrator },
  { method: 'Control/UploadSnapshot', admits: administrator },
  { method: 'Control/ListUploadedSnapshots', admits: administrator },
  { method: 'Control/ListSnapshots', admits: administrator },
  { method: 'Control/ScheduleSnapshots', admits: administrator },
  { method: 'Control/Compact', admits: administrator },
  { method: 'Control/ListCertificates', admits: administrator },
  { method: 'Control/DaemonLogs', admits: administrator },

  { method: 'Images/List', admits: writers, request: node },
  { method: 'Images/Import', admits: writers, request: node },
  { method: 'Images/Remove', admits: writers, request: node },

  { method: 'Nodes/Drain', admits: administrator, request: node },
  { method: 'Nodes/ListObstacles', admits: administrator, request: node },
  { method: 'Nodes/ListObstacles of the agent', admits: administrator, request: { node: agentName } },
  { method: "Nodes/ListObstacles of another node's reboot", admits: administrator, request: { ...node, departure: 3 } },
  {
    method: "Nodes/ListObstacles of the agent's reboot",
    admits: ['agent', ...administrator],
    request: { node: agentName, departure: 3 },
  },
  { method: 'Nodes/ListVolumes', admits: administrator, request: node },
  { method: 'Nodes/Remove of another node', admits: administrator, request: node },
  { method: 'Nodes/Remove of a server', admits: administrator, request: { node: serverName } },

  { method: 'Volumes/GetOperation', admits: writers, request: claim },
  { method: 'Volumes/CancelOperation', admits: writers, request: claim },
  { method: 'Volumes/Move', admits: writers, request: { claims: [claim], ...node } },
  { method: 'Volumes/Convert', admits: writers, request: claim },
  { method: 'Volumes/SetReplicas', admits: writers, request: { conversion: claim, replicas: 2 } },
  { method: 'Volumes/UseCopy', admits: writers, request: claim },
  { method: 'Volumes/DiscardCopy', admits: writers, request: claim },
  { method: 'Volumes/Fill', admits: administrator, request: { volume: 'none', job: 'receive', input: '{}' } },

  { method: 'Backups/List', admits: writers, request: claim },
  { method: 'Backups/ListClaims', admits: writers },
  { method: 'Backups/Create', admits: writers, request: claim },
  { method: 'Backups/SaveClusterSnapshot', admits: administrator },
  { method: 'Backups/Restore', admits: writers, request: claim },
  { method: 'Backups/Grant', admits: writers, request: { namespace: 'default', backup: '00000000' } },
  { method: 'Backups/ListTrash', admits: writers, request: claim },
  { method: 'Backups/EraseTrash', admits: writers, request: { namespace: 'default', id: 't0000000' } },

  { method: 'Support/Collect', admits: administrator, request: { ...node, timeoutSeconds: 1 } },
  { method: 'Upgrades/Step', admits: administrator, request: node },

  { method: 'SecretsEncryption/Status', admits: administrator },
  { method: 'SecretsEncryption/Rotate', admits: administrator },
  { method: 'SecretsEncryption/ExchangeKeys', admits: administrator },

  { method: 'Settings/List', admits: administrator },
  { method: 'Settings/Change', admits: administrator },
  { method: 'Settings/TestNotifications', admits: administrator },
  { method: 'Settings/Silence', admits: administrator },
  { method: 'Settings/EndSilence', admits: administrator, request: { id: 'absent' } },
  { method: 'Settings/RemovePlugin', admits: administrator, request: { name: 'absent' } },

  { method: 'Imports/Get', admits: administrator },
  { method: 'Imports/Begin', admits: administrator },
  { method: 'Imports/Finish', admits: administrator },
  { method: 'Imports/Abort', admits: administrator },

  { method: 'Authorities/TakeStep', admits: administrator },
  // It ends the agent's credentials.
  { method: 'Nodes/Remove of the agent', admits: ['agent', ...administrator], request: { node: agentName } },
  { method: 'Join/RenewAgent after the removal of an agent without a Node', admits: [], request: signed },
  // Stays last: it ends all of the credentials.
  { method: 'Authorities/Rotate', admits: administrator },
];
