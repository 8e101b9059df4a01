import { rmSync } from 'node:fs';

export * from '../../../../daemon/kubelet/files.ts';

export const removeWithRm = async (directory: string) => rmSync(directory, { recursive: true, force: true });
