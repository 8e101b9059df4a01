import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { localPathClass } from '../../harness/volumes.ts';

/** Describes local-path to the storage suites, and returns the suite's flags for that. */
export function storageDriverFlags(scratch: string, parameters: Readonly<Record<string, string>>): string[] {
  const storageClass = localPathClass('e2e', parameters);
  // As in the built-in class. fsGroup has no effect on a hostPath volume.
  storageClass.metadata.annotations = { defaultVolumeType: 'local' };
  const driver = {
    StorageClass: { FromFile: 'class.json' },
    DriverInfo: {
      Name: 'local-path',
      // A new replicated volume is read whole, which is slow on its test machines.
      SupportedSizeRange: { Min: parameters['replicas'] === '2' ? '32Mi' : '512Mi' },
      TopologyKeys: ['kubernetes.io/hostname'],
      NumAllowedTopologies: Number(parameters['replicas'] ?? 1),
      // Not pvcDataSource: the tests of clones read a volume's CSI fields.
      Capabilities: Object.fromEntries(
        [
          'persistence',
          'exec',
          'multipods',
          'singleNodeVolume',
          'topology',
          'fsGroup',
          'readWriteOncePod',
          'controllerExpansion',
          'onlineExpansion',
          'offlineExpansion',
        ].map((name) => [name, true]),
      ),
    },
  };
  writeFileSync(join(scratch, 'class.json'), JSON.stringify(storageClass));
  writeFileSync(join(scratch, 'driver.json'), JSON.stringify(driver));
  return [`--storage.testdriver=${join(scratch, 'driver.json')}`, `--repo-root=${scratch}`];
}
