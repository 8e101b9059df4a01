// Which nodes serve Ingresses and Gateways, and so may read their keys and passwords.
import { servingLabel } from '../ingress-class.ts';
import type { Node } from '../types/core-v1.ts';

/** NodeRestriction keeps a kubelet from setting a label of this domain, also when it registers its Node again. */
export const ingressNodeLabel = 'node-restriction.kubernetes.io/ingress';

/**
 * A setting turns the label on, and not the first Node that has the label. Otherwise every node would get the keys
 * when the last labelled Node is deleted.
 */
export interface IngressNodeChoice {
  /** `--ingress-nodes` is `labelled`. */
  readonly onlyLabelledNodes?: boolean;
}

export const ingressNodeChoice = (config: { readonly ingressNodes: string }): IngressNodeChoice => ({
  onlyLabelledNodes: config.ingressNodes === 'labelled',
});

export const isIngressNode = (node: Node | undefined, { onlyLabelledNodes }: IngressNodeChoice): boolean =>
  !onlyLabelledNodes || node?.metadata.labels?.[ingressNodeLabel] === 'true';

/** Selects the chosen nodes that run HAProxy. What any other node reports about its HAProxy is ignored. */
export const ingressNodeSelector = ({ onlyLabelledNodes }: IngressNodeChoice): { labelSelector: string } => ({
  labelSelector: onlyLabelledNodes ? `${servingLabel},${ingressNodeLabel}=true` : servingLabel,
});
