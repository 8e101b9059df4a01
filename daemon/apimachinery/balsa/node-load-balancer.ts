/** The condition of a LoadBalancer Service that says whether it is served on the nodes' own addresses, and why not. */
export const nodeLoadBalancerCondition = 'balsa.io/NodeLoadBalancer';
