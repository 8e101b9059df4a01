// Only local-path volumes have a trash. Any other provisioner erases a deleted volume for good.

import type { PersistentVolume, PersistentVolumeClaim } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { provisionedBy, storageProvisioner } from '../../daemon/apimachinery/volume-match.ts';
import {
  localPathOf,
  localPathProvisioner,
  rancherProvisioner,
} from '../../daemon/volumes/directories/rules/volume.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';
import { ifReadable, type Loss, permanent } from './report.ts';

const hasNoTrash = (volume: PersistentVolume): boolean =>
  (volume.spec.csi ?? volume.metadata.annotations?.[provisionedBy]) !== undefined && localPathOf(volume) === undefined;

/** Says what becomes of a deleted volume's data. `when` ends the sentence. */
export function lossOfVolume(volume: PersistentVolume, when: string): Loss {
  const { name } = volume.metadata;
  if (localPathOf(volume) !== undefined) return `this moves the files of the volume ${name} to the trash${when}`;
  const text = `this deletes all data in the volume ${name}${when}`;
  return hasNoTrash(volume) ? permanent(text) : text;
}

/** `text` says what becomes of a deleted claim. A user who may not read its volume has only the claim to go by. */
export async function lossOfClaim(client: ControlClient, claim: PersistentVolumeClaim, text: string): Promise<Loss> {
  const name = claim.spec.volumeName;
  if (!name) return text;

  const volume = await ifReadable(apiOf(client).get(resources.persistentvolumes, { name }));
  if (volume !== undefined)
    return volume.spec.persistentVolumeReclaimPolicy === 'Delete' && hasNoTrash(volume) ? permanent(text) : text;

  const provisioner = claim.metadata.annotations?.[storageProvisioner] ?? '';
  return [localPathProvisioner, rancherProvisioner].includes(provisioner) ? text : permanent(text);
}
