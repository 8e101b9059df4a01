// Runs the arbiter of replicated volumes against a model of DRBD, in every order of events. Each of these counts as one
// of --faults: a power cut, a shutdown, a failed disk, a broken connection, a message that only one side gets, a daemon that pauses
// within a step, a write that outlives its sender, any request of a leader, a snapshot, and its restore.
//
// The model has two machines, and trusts DRBD's comparison of generations.
import { nextStep } from '../../../daemon/volumes/replication/rules/arbiter.ts';
import { choose, finish, log, optionsOf } from '../program.ts';
import { explore } from './explore.ts';
import { variants } from './variants.ts';

const { faults, variant } = optionsOf('arbiter');
const [name] = variant === undefined ? [] : choose([variant], Object.keys(variants) as (keyof typeof variants)[]);

const { violation, isComplete } = explore(name === undefined ? nextStep : variants[name], faults, log);
if (violation !== undefined) log([`VIOLATED: ${violation.invariant}`, ...violation.moves].join('\n  '));
else if (isComplete) log('more faults reach no other state');
finish(violation === undefined);
