// Makes the nodes' names resolvable in the cluster DNS, as k3s does with CoreDNS's NodeHosts file.
import { isIP } from 'node:net';
import { addressesInUse } from '../apimachinery/node-addresses.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { nodes } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import type { Stoppable } from '../lib/components/component.ts';
import type { Logger } from '../lib/logger.ts';
import { inBackground } from '../lib/uncaught-errors.ts';
import { isValidName, typeCodes } from './zone-format.ts';

const ttlSeconds = 30;
const families = [
  { family: 4, type: typeCodes.A },
  { family: 6, type: typeCodes.AAAA },
];

/**
 * Whether the node's name gets DNS records. Anyone with a join token can choose a node name such as
 * `github.com`, and could hijack that domain. So a name with a dot is published only if the node has a
 * role label, which only an administrator can give it.
 */
function isPublished({ metadata: { name = '', labels = {} } }: Node): boolean {
  if (!isValidName(name) || /^localhost(\.|$)/.test(name)) return false;
  return !name.includes('.') || Object.keys(labels).some((key) => key.startsWith('node-role.kubernetes.io/'));
}

/**
 * Returns the DNS rules for a node's name. The host name in the node's status and reverse records are not published,
 * because a node can write anything into its status. The rules are `template` rules for A and AAAA only, so queries for
 * MX or TXT still go to the upstream resolver.
 */
function rulesOf(node: Node): string[] {
  const ips = [...addressesInUse([node])];
  if (ips.length === 0 || !isPublished(node)) return [];
  const name = `.${node.metadata.name}`;
  return families.map(({ family, type }) => {
    const records = ips.filter((ip) => isIP(ip) === family).map((ip) => ` ${type} ${ttlSeconds} ${ip}`);
    return `template ${name} ${type} exact ${name} 0${records.join('')}`;
  });
}

export interface NodeHosts extends Stoppable {
  /** Returns the nodes' lines for the DNS server's rules file, or undefined until the nodes have been listed. */
  rules(): readonly string[] | undefined;
}

export function followNodeHosts(client: ApiClient, logger: Logger, onChange: () => void): NodeHosts {
  const informers = createSharedInformers(client, logger);
  const informer = informers.informer(nodes);
  const onUpdate = (node: Node, old: Node): void => {
    if (rulesOf(node).join() !== rulesOf(old).join()) onChange();
  };
  informer.addHandler({ onAdd: onChange, onUpdate, onDelete: onChange });
  inBackground(logger, informers.start().then(onChange));
  return {
    rules: () => (informer.hasSynced() ? informer.lister.list().flatMap(rulesOf) : undefined),
    stop: () => informers.stop(),
  };
}
