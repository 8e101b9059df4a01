// Refuses or warns about k3s features that cannot work in Balsa, and names Balsa's equivalent.

import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { StorageClass } from '../../apimachinery/types/storage-v1.ts';
import { rancherProvisioner } from '../../volumes/directories/rules/volume.ts';
import { k3sNamesAdvice } from '../k3s-advice.ts';
import { type AdmissionPlugin, type AdmissionRequest, refusal } from './admission.ts';

const upgradeImage = /(^|\/)k3s-upgrade([:@]|$)/;
const noK3s = 'rancher/k3s-upgrade upgrades k3s, and this cluster is Balsa: delete its Plan, and see guide/upgrade.md';

export function k3sNames(isOn: boolean): AdmissionPlugin {
  const checks: Readonly<Record<string, (request: AdmissionRequest) => void>> = {
    // Such a pod would cordon or drain its node, and then fail.
    pods(request) {
      const { containers } = (request.object as Pod).spec;
      if (isOn && request.old === undefined && containers.some(({ image = '' }) => upgradeImage.test(image)))
        throw refusal(request, noK3s);
    },
    'plans.upgrade.cattle.io'({ object, warn }) {
      if (upgradeImage.test(String(Object(object).spec?.upgrade?.image))) warn(noK3s);
    },
    // Validation lets the one local-path provisioner replace the other.
    'storageclasses.storage.k8s.io'(request) {
      const [now, old] = [request.object, request.old] as (StorageClass | undefined)[];
      if (!isOn && old !== undefined && now?.provisioner !== old.provisioner)
        throw refusal(
          request,
          `the provisioner of a class cannot change. To let Balsa stand in for ${rancherProvisioner}, ${k3sNamesAdvice}`,
        );
    },
  };
  return {
    name: 'K3sNames',
    operations: ['CREATE', 'UPDATE'],
    resources: Object.keys(checks),
    validate(request) {
      const { group, resource } = request.row.handle;
      if (request.subresource === '') checks[group === '' ? resource : `${resource}.${group}`]?.(request);
    },
  };
}
