import { AcmeController } from '../../../../../daemon/acme/acme-controller.ts';
import type { Identity } from '../../../../../daemon/apimachinery/identity.ts';
import type { ApiClient } from '../../../../../daemon/client/api-client.ts';
import { HelmController } from '../../../../../daemon/helm/helm-controller.ts';
import type { WithHelm } from '../../../../../daemon/helm/helm-process.ts';
import { systemClock as clock } from '../../../../../daemon/lib/clock.ts';
import type { Stoppable } from '../../../../../daemon/lib/components/component.ts';
import type { Logger } from '../../../../../daemon/lib/logger.ts';
import type { AppliedRecords } from '../../../../../daemon/manifests/applied-records.ts';
import { ManifestDirectory } from '../../../../../daemon/manifests/manifest-directory.ts';
import { administrator, serviceAccount } from '../../../../../daemon/node/identities.ts';
import { manifestApi } from './manifest-files.ts';

/** What the add-ons find outside the API. */
export interface Outside {
  readonly withHelm: WithHelm;
  readonly manifestsDirectory: string;
  readonly manifestRecords: AppliedRecords;
  /** For the volumes of a node that is not registered. */
  readonly localPathDirectory: string;
}

const acme = { email: 'admin@shop.example', server: 'https://ca.example/directory', batchMs: 2000 };

/** Starts one term's Helm and ACME controllers. The manifests directory restarts with it, as when a new leader is a restarted server. */
export function startAddOns(
  clientFor: (identity: Identity) => ApiClient,
  { withHelm, manifestsDirectory: directory, manifestRecords: records }: Outside,
  logger: Logger,
): Stoppable[] {
  const clientOf = (name: string): ApiClient => clientFor({ ...administrator, name: `system:${name}` });
  return [
    new HelmController({ client: clientOf('balsa-helm'), withHelm, clock, logger }),
    new AcmeController({ client: clientFor(serviceAccount('balsa-acme')), ...acme, clock, logger }),
    new ManifestDirectory({ directory, create: false, records, api: manifestApi(clientOf('balsa-manifests')), logger }),
  ];
}
