import { errorMessage, ifMissing } from '../../lib/errors.ts';
import { annotations } from '../container/labels.ts';
import { readMountedFile } from '../pod-files/mounted-file.ts';
import { readLogTail } from '../server/cri-log.ts';
import type { RuntimeContainer } from './pod-runtime.ts';

const maxMessageBytes = 4096;
const maxLogBytes = 2048;
const maxLogLines = 80;

/**
 * Returns a container's termination message: the end of the file at its `terminationMessagePath` or, by the policy
 * FallbackToLogsOnError, the end of its log. Empty when there is nothing.
 */
export async function readTerminationMessage({ status }: RuntimeContainer): Promise<string> {
  const path = status.annotations[annotations.terminationMessagePath] ?? '';
  // The kubelet's own file comes last, and hides a volume that is mounted at the same path.
  const file = status.mounts.findLast(({ containerPath }) => path !== '' && containerPath === path)?.hostPath;
  let message = '';
  if (file !== undefined) {
    try {
      message = (await readMountedFile(file, maxMessageBytes)).toString();
    } catch (error) {
      message = `Error on reading termination log ${file}: ${errorMessage(error)}`;
    }
  }
  const policy = status.annotations[annotations.terminationMessagePolicy];
  if (message === '' && policy === 'FallbackToLogsOnError' && status.exitCode !== 0 && status.logPath !== '') {
    message = await readLogTail(status.logPath, maxLogLines, maxLogBytes).catch(ifMissing(''));
  }
  return message === '' ? (status.message ?? '') : message;
}
