import t from 'tap';
import { requireRoot } from '../harness/test-node.ts';
import { testFreshDebian } from './fresh-debian.ts';

requireRoot();
t.setTimeout(10_800_000);
t.jobs = 1;

await testFreshDebian(t, 'trixie');
