import { asDialled, externalAddressesOn } from '../apimachinery/balsa/server-addresses.ts';
import type { EndpointSlice } from '../apimachinery/types/discovery-v1.ts';
import { endpointslices } from '../apimachinery/types/resources.ts';
import type { SharedInformers } from '../client/informer.ts';
import type { ServiceTable } from './service-table.ts';

/**
 * Returns a step of the proxy's sync. It points the Service `kubernetes` at the external addresses of servers behind NAT, if this node
 * uses those. It acts when the slice has changed, or on `recheck`.
 */
export function apiEndpointTranslator(
  informers: SharedInformers,
  table: ServiceTable,
  dialledServers: () => readonly string[] = () => [],
): (recheck: boolean) => void {
  let slice: EndpointSlice | undefined;
  const { lister } = informers.informer(endpointslices);
  return (recheck) => {
    const before = slice;
    slice = lister.get('default/kubernetes');
    if (slice === undefined || externalAddressesOn([slice]) === '') return;
    if (recheck || slice !== before) table.setSlice(asDialled(slice, dialledServers()));
  };
}
