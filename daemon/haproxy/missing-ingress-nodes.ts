import { type IngressNodeChoice, ingressNodeLabel } from '../apimachinery/balsa/ingress-nodes.ts';
import type { EventRecorder } from '../client/event-recorder.ts';
import type { Owner } from './routing.ts';
import type { ServingNode } from './serving-nodes.ts';

const noIngressNode = `--ingress-nodes is labelled, and no Ready node with the proxy has the label ${ingressNodeLabel}=true: give it to a node`;

/** Reports Ingresses or Gateways that no node is chosen to serve. The leader does that, because no node looks at them. */
export class MissingIngressNodes {
  readonly #choice: IngressNodeChoice;
  readonly #recorder: EventRecorder;
  #reported = new Set<string>();

  constructor(choice: IngressNodeChoice, recorder: EventRecorder) {
    this.#choice = choice;
    this.#recorder = recorder;
  }

  get warning(): string | undefined {
    return this.#reported.size > 0 ? noIngressNode : undefined;
  }

  check(owners: readonly Owner[], nodes: readonly ServingNode[]): void {
    const before = this.#reported;
    this.#reported = new Set();
    if (!this.#choice.onlyLabelledNodes || nodes.length > 0) return;

    for (const owner of owners) {
      const version = `${owner.metadata?.uid} ${owner.metadata?.generation}`;
      if (!before.has(version)) this.#recorder.event(owner, 'Warning', 'NoIngressNode', noIngressNode);
      this.#reported.add(version);
    }
  }
}
