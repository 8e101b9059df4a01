// @ts-check
// A command imports this first, for its effect. A library must not: it would end its caller's process.
import { nodeVersionProblem } from './node-version.js';

if (nodeVersionProblem !== undefined) {
  process.stderr.write(`${nodeVersionProblem}\n`);
  process.exit(1);
}
