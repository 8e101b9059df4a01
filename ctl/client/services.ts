// The types of the clients that `connect` returns.
import type { Channel } from '../../daemon/transport/grpc/channel.ts';
import type { ServiceClient, ServiceDefinition } from '../../daemon/transport/grpc/service-client.ts';
import type { BackupsService } from '../../proto/generated/balsa/control/v1/backups.ts';
import type { ControlService } from '../../proto/generated/balsa/control/v1/control.ts';
import type { ImagesService } from '../../proto/generated/balsa/control/v1/images.ts';
import type { ImportsService } from '../../proto/generated/balsa/control/v1/imports.ts';
import type { NodesService } from '../../proto/generated/balsa/control/v1/nodes.ts';
import type { VolumesService } from '../../proto/generated/balsa/control/v1/volumes.ts';

export type Client<S extends ServiceDefinition> = ServiceClient<S> & { readonly channel: Channel };

export type BackupsClient = Client<typeof BackupsService>;
export type ControlClient = Client<typeof ControlService>;
export type ImagesClient = Client<typeof ImagesService>;
export type ImportsClient = Client<typeof ImportsService>;
export type NodesClient = Client<typeof NodesService>;
export type VolumesClient = Client<typeof VolumesService>;
