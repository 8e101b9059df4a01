import { allowsOnlyDnsPods, dnsEgressAdvice } from '../../apimachinery/balsa/dns-egress.ts';
import { isOwnDnsService } from '../../apimachinery/balsa/dns-service.ts';
import type { Service } from '../../apimachinery/types/core-v1.ts';
import type { NetworkPolicy } from '../../apimachinery/types/networking-v1.ts';
import { networkpolicies, services } from '../../apimachinery/types/resources.ts';
import type { Registry } from '../registry/registry.ts';
import type { AdmissionPlugin } from './admission.ts';

/** Undefined if another DNS, such as CoreDNS, has the Service. */
function ownDnsAddress(registry: Registry): string | undefined {
  const service = registry.cached(services, 'kube-system/kube-dns');
  return service && isOwnDnsService(service) ? service.spec.clusterIP : undefined;
}

/** Warns of a Service or NetworkPolicy that relies on the pods of CoreDNS, which Balsa's DNS does not have. Refuses nothing. */
export function dnsPodWarnings(registry: () => Registry, hasOtherPolicyEngine: boolean): AdmissionPlugin {
  return {
    name: 'DnsPods',
    operations: ['CREATE', 'UPDATE'],
    resources: ['services', ...(hasOtherPolicyEngine ? ['networkpolicies.networking.k8s.io'] : [])],
    validate({ row, namespace, subresource, object, warn }) {
      const address = subresource === '' ? ownDnsAddress(registry()) : undefined;
      if (address === undefined) return;

      if (row.handle.kind === 'Service') {
        if (namespace === 'kube-system' && (object as Service).spec.selector?.['k8s-app'] === 'kube-dns')
          warn("spec.selector: Balsa's DNS has no pods. To run CoreDNS instead, use --disable dns");
        return;
      }

      const others = registry().allCached(networkpolicies, namespace);
      if (allowsOnlyDnsPods(object as NetworkPolicy, others, address))
        warn(
          `spec.egress: Balsa's DNS has no pods, so under Calico or Cilium a selector does not allow DNS: ${dnsEgressAdvice(address)}`,
        );
    },
  };
}
