import { setTimeout as delay } from 'node:timers/promises';
import { internalIpsOf, podCidrsOf } from '../../apimachinery/node-addresses.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import type { NetworkPolicy } from '../../apimachinery/types/networking-v1.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import type { Informer, SharedInformers } from '../../client/informer.ts';

/** The policies are then written without the nodes, which admits less. */
const firstListTimeoutMs = 2000;

const admitsBlocks = ({ spec }: NetworkPolicy): boolean =>
  spec.ingress?.some(({ from }) => from?.some(({ ipBlock }) => ipBlock !== undefined)) ?? false;

const addressesOf = (node: Node): string => [internalIpsOf(node), podCidrsOf(node)].join();

/** The Nodes that an `ipBlock` may admit. They are watched only once a policy has one. */
export class PeerNodes {
  readonly #informers: SharedInformers;
  readonly #onChange: () => void;
  #informer: Informer<Node> | undefined;

  constructor(informers: SharedInformers, onChange: () => void) {
    this.#informers = informers;
    this.#onChange = onChange;
  }

  async listFor(policies: readonly NetworkPolicy[]): Promise<readonly Node[]> {
    if (!policies.some(admitsBlocks)) return [];
    if (this.#informer === undefined) {
      this.#informer = this.#informers.informer(nodes);
      this.#informer.addHandler({
        onAdd: this.#onChange,
        onDelete: this.#onChange,
        onUpdate: (node, old) => {
          if (addressesOf(node) !== addressesOf(old)) this.#onChange();
        },
      });
      await Promise.race([this.#informers.start(), delay(firstListTimeoutMs, undefined, { ref: false })]);
    }
    return this.#informer.lister.list();
  }

  stop(): Promise<void> {
    return this.#informers.stop();
  }
}
