// The gate's upgrades: from the previous release node by node, and from the one before it across the version skew.
import t from 'tap';
import { releases } from './release.ts';
import { testUpgradesFrom } from './upgrade-from.ts';

testUpgradesFrom(t, releases.slice(-2));
