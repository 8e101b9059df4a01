import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { ControlClient } from '../../client/services.ts';
import { execIn } from './exec.ts';

/** Each branch ends by itself and sends nothing. BusyBox's small nc has no -z. */
const script = `
if nc -h 2>&1 | grep -q -e '-z'; then exec nc -v -z -w 3 "$0" "$1"; fi
if command -v bash && command -v timeout; then exec timeout 4 bash -c ': <"/dev/tcp/$0/$1"' "$0" "$1"; fi
if nc -h 2>&1 | grep -q BusyBox; then exec nc -w 3 "$0" "$1" -e true; fi
exit 127`;

/** Opens a TCP connection from inside a pod. Returns why that failed, or null. Rejects if it cannot be tried. */
export async function connectFrom(client: ControlClient, pod: Pod, host: string, port: number): Promise<string | null> {
  const { code, stderr } = await execIn(client, pod, ['sh', '-c', script, host, String(port)]);
  if (code === 126 || code === 127) throw new Error('its image has neither nc nor bash');
  return code === 0 ? null : stderr.trim() || 'no answer';
}
