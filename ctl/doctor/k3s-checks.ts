import type { K3sConfig } from '../../daemon/config/k3s/k3s-config.ts';
import { givenOptions } from '../../daemon/config/sources.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { k3sHostNotes } from '../installation/k3s-host.ts';
import { readOptions, serviceOptionsFile } from '../installation/service-options.ts';
import type { Finding } from './finding.ts';

const check = 'k3s config';

/** Names the keys that are not honoured, of the file, else of the service's, else of this machine's k3s. */
export function examineK3sConfig(file: string | undefined): Finding[] {
  try {
    // The service's options are closed to other users.
    const variables = file === undefined && process.getuid?.() === 0 ? readOptions(serviceOptionsFile) : {};
    if (file === undefined && !variables['BALSA_K3S_CONFIG'])
      return (process.getuid?.() === 0 ? k3sHostNotes() : []).map(({ source, reason }) => ({
        check,
        verdict: 'warning',
        found: `${source} would not be taken over`,
        advice: reason,
      }));
    const { notes } = givenOptions({ k3sConfig: file }, variables).get('k3s')!.value as K3sConfig;
    if (notes.length === 0) return [{ check, verdict: 'ok', found: 'every key is honoured', advice: '' }];
    return notes.map(({ source, reason, isVital }) => ({
      check,
      verdict: isVital ? 'failure' : 'warning',
      found: `${source} ${isVital ? 'cannot be ignored' : 'is not honoured'}`,
      advice: reason,
    }));
  } catch (error) {
    return [{ check, verdict: 'failure', found: errorMessage(error), advice: 'balsad does not start with this file' }];
  }
}
