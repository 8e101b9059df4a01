// Writes daemon/apimachinery/kubernetes-api.json from upstream's files: see docs/internals/kubernetes-releases.md.
import { writeFileSync } from 'node:fs';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { generateApiFacts } from './generate.ts';

const [directory, version, ...rest] = process.argv.slice(2);
try {
  if (directory === undefined || version === undefined || rest.length > 0)
    throw new Error('usage: node --import=tsx scripts/kubernetes-api/main.ts <directory> <version, such as v1.37>');
  const target = new URL('../../daemon/apimachinery/kubernetes-api.json', import.meta.url);
  writeFileSync(target, generateApiFacts(directory, version));
} catch (error) {
  console.error(errorMessage(error));
  process.exitCode = 1;
}
