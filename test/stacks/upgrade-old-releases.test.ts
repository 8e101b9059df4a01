// The upgrades from the releases that upgrade.test.ts leaves out.
import t from 'tap';
import { releases } from './release.ts';
import { testUpgradesFrom } from './upgrade-from.ts';

testUpgradesFrom(t, releases.slice(0, -2));
