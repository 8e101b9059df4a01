// Writes daemon/apimachinery/kubernetes-api.json from upstream's files: see docs/internals/kubernetes-releases.md.
import { writeFileSync } from 'node:fs';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { generateApiFacts } from './generate.ts';

const [tree, version, ...rest] = process.argv.slice(2);
try {
  if (tree === undefined || version === undefined || rest.length > 0)
    throw new Error(
      'usage: node --import=tsx scripts/kubernetes-api/main.ts <Kubernetes tree> <version, such as v1.38>',
    );
  const target = new URL('../../daemon/apimachinery/kubernetes-api.json', import.meta.url);
  writeFileSync(target, generateApiFacts(tree, version));
} catch (error) {
  console.error(errorMessage(error));
  process.exitCode = 1;
}
