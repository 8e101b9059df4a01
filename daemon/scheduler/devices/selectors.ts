import { deviceMatcher } from '../../apimachinery/cel/device-selector.ts';
import { CelCompileError, CelRuntimeError } from '../../apimachinery/cel/errors.ts';
import type { Device, DeviceSelector } from '../../apimachinery/types/resource-v1.ts';
import { BoundedCache, cacheBytes } from '../../lib/bounded-cache.ts';
import type { PoolDevice } from './pools.ts';
import type { SearchBudget } from './search-budget.ts';

/** Whether a device is selected, or why that cannot be told. */
export type Selection = boolean | string;

interface Compiled {
  readonly matches: ReturnType<typeof deviceMatcher>;
  /** A changed ResourceSlice has new objects, so a result never goes stale. */
  readonly results: WeakMap<Device, Selection>;
}

/** The most that a program was measured to take, for each character of its source. */
const bytesPerCharacter = 260;
const compiled = new BoundedCache<Compiled>(cacheBytes.medium);

function compile(expression: string): Compiled {
  let entry = compiled.get(expression);
  if (entry === undefined) {
    entry = { matches: deviceMatcher(expression), results: new WeakMap() };
    compiled.set(expression, entry, bytesPerCharacter * expression.length);
  }
  return entry;
}

function evaluate(expression: string, { pool, device }: PoolDevice, budget: SearchBudget): Selection {
  const { matches, results } = compile(expression);
  let result = results.get(device);
  if (result !== undefined) return result;
  budget.spend(100);
  try {
    result = matches(pool.driver, device, budget.cel);
  } catch (error) {
    if (!(error instanceof CelRuntimeError)) throw error;
    // An evaluation that the budget cut short has no result to keep.
    budget.spend(0);
    result = `CEL runtime error: ${error.message}`;
  }
  results.set(device, result);
  return result;
}

/** Evaluates the selectors in order, up to the first that does not select the device. `owner` names them in errors. */
export function select(
  owner: string,
  selectors: readonly DeviceSelector[] | undefined,
  device: PoolDevice,
  budget: SearchBudget,
): Selection {
  for (const [index, { cel }] of (selectors ?? []).entries()) {
    let result: Selection;
    try {
      result = evaluate(cel?.expression ?? '', device, budget);
    } catch (error) {
      if (!(error instanceof CelCompileError)) throw error;
      result = `CEL compile error: ${error.message}`;
    }
    if (result !== true) return result && `${owner}: selector #${index}: ${result}`;
  }
  return true;
}
