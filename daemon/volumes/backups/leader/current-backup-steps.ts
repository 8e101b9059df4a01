// The steps of backups and restores read `--backup-config` when they begin. So a change of that setting needs no restart
// of the controller that also runs the moves and clones.
import type { BackupConfig } from '../../../config/backup-config.ts';
import { StepFailed } from '../../operations/leader/node-jobs.ts';
import type { StepAction } from '../../operations/leader/step-context.ts';
import type { DataSteps } from '../../operations/leader/steps.ts';
import type { BackupStepOptions } from './backup-steps.ts';

export function currentBackupSteps(
  readConfig: () => BackupConfig | undefined,
  options: Omit<BackupStepOptions, keyof BackupConfig>,
): DataSteps {
  const withConfig =
    (name: 'backUp' | 'fill'): StepAction =>
    async (context) => {
      const config = readConfig();
      if (config === undefined) throw new StepFailed('no backup repository is set: see --backup-config');

      // Only a leader with a repository loads restic's code.
      const { backupSteps } = await import('./backup-steps.ts');
      const result = await backupSteps({ ...config, ...options })[name](context);
      // Nobody would look for the backup in the former repository.
      if (name === 'backUp' && readConfig()?.repository.location !== config.repository.location)
        throw new StepFailed('the backup repository was changed meanwhile');
      return result;
    };

  return {
    'Backup/BackUp': withConfig('backUp'),
    // Undoing a backup only stops restic, so errors are ignored. An unreachable node stops restic by itself, and waiting
    // for that node would block a restore of the volume.
    'Backup/Undo': async ({ runJob, operation }) =>
      void (await Promise.allSettled([runJob(operation.target.node, 'undo')])),
    'Restore/Fill': withConfig('fill'),
  };
}
