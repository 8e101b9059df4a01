import { join } from 'node:path';
import { fetchNode } from '../../scripts/archive/node.ts';
import { condaEnvironment } from '../../scripts/lib/conda.ts';
import { shippedStack } from '../../scripts/test/shipped-stack.ts';

/** Returns the directory that holds `node` and `npm` of a major version. */
export const nodeDirectory = (major: number): string => join(condaEnvironment([`nodejs=${major}`]), 'bin');

/** Returns a PATH with the archive's containerd 2, runc and HAProxy 3, for a process on the host's Node.js. */
export const shippedPrograms = async (): Promise<NodeJS.ProcessEnv> => ({ PATH: (await shippedStack())['PATH'] });

/** For packages that only tests install: not every installation of Node.js keeps its licence. */
export const nodeLicence = (): string => join(fetchNode(), 'licences/node/LICENSE');
