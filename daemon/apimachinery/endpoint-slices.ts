import type { EndpointSlice } from './types/discovery-v1.ts';

/** Names the Service to which an EndpointSlice belongs. */
export const serviceNameLabel = 'kubernetes.io/service-name';

/** The key of the slice's Service. That of a slice without the label ends in `/undefined`. */
export const serviceKeyOf = ({ metadata }: EndpointSlice): string =>
  `${metadata.namespace}/${metadata.labels?.[serviceNameLabel]}`;
