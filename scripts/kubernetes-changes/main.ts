// Prints what a release of Kubernetes changes, from two source trees: see docs/internals/kubernetes-releases.md.
import { errorMessage } from '../../daemon/lib/errors.ts';
import { describeChanges } from './changes.ts';

const [oldTree, newTree, ...rest] = process.argv.slice(2);
try {
  if (oldTree === undefined || newTree === undefined || rest.length > 0)
    throw new Error('usage: node --import=tsx scripts/kubernetes-changes/main.ts <old tree> <new tree>');
  console.log(describeChanges(oldTree, newTree));
} catch (error) {
  console.error(errorMessage(error));
  process.exitCode = 1;
}
