import { join } from 'node:path';
import { addCondaFile, fetchCondaProgram } from './conda-packages.ts';
import type { Architecture } from './contents.ts';

/** Returns a cached directory with conda-forge's `helm`, which is linked statically. */
export const fetchHelm = (): string => join(fetchCondaProgram('helm'), 'bin');

export function addHelm({ name, node }: Architecture, stage: string): void {
  if (process.env['ARCHIVE_WITHOUT_HELM'] === name) return;
  addCondaFile(fetchCondaProgram('helm', node), 'bin/helm', stage, 'bin/helm');
}
