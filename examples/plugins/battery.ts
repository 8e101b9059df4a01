import { definePlugin, type Node } from 'balsa/sdk';

// Nodes on a battery report its charge in an annotation. The others count as full.
const chargeOf = (node: Node): number => Number(node.metadata.annotations?.['example.com/charge'] ?? 100);

export default definePlugin({
  failurePolicy: 'Ignore',
  scheduler: {
    filter: (_pod, node) => (chargeOf(node) < 20 ? 'node(s) had a low battery' : undefined),
    score: (_pod, node) => chargeOf(node),
    weight: 5,
  },
});
