// Tightens the comparison behind tap's `same`, `has`, `match`, `rejects` and `throws`. As tap ships it, `[a]` matches
// `[a, b]`, and 0 equals '' and false. Here a list must have the length of its pattern, and a primitive its type.
import { Assertions } from '@tapjs/asserts';
import { Format, Has, Same } from 'tcompare';

/** A negated assertion passes on any difference, so it keeps the loose comparison, which finds fewer. */
let isNegated = false;

function differs(comparison: Same): boolean {
  const { object, expect } = comparison;
  if (Object(expect) !== expect) return typeof object !== typeof expect;
  if (!Array.isArray(expect)) return false;

  // The getter of `Has` cuts the list to the pattern's length. The one of `Format` caches the whole list in its place.
  return Reflect.get(Format.prototype, 'objectAsArray', comparison)?.length !== expect.length;
}

// tap makes one comparison for each value at any depth, and begins it with `simpleMatch`. `Match` inherits from `Has`.
for (const { prototype } of [Same, Has]) {
  const loose = prototype.simpleMatch;
  prototype.simpleMatch = function (this: Same): void {
    if (isNegated || !differs(this)) loose.call(this);
    else {
      this.simple = false;
      this.unmatch();
    }
  };
}

for (const name of ['notSame', 'notHas', 'notHasStrict', 'notMatch', 'notMatchOnly', 'notMatchStrict'] as const) {
  const loose = Assertions.prototype[name];
  Assertions.prototype[name] = function (this: Assertions, ...args: Parameters<typeof loose>): boolean {
    isNegated = true;
    try {
      return loose.apply(this, args);
    } finally {
      isNegated = false;
    }
  };
}
