import { TypeError as CelTypeError, Environment, EvaluationError, ParseError } from '@marcbachmann/cel-js';
import { registerAddressFunctions } from './address-functions.ts';
import { registerListFunctions, registerSetFunctions, registerStringFunctions } from './collection-functions.ts';
import { registerComprehensions } from './comprehensions.ts';
import { type CostBudget, CostMeter } from './cost.ts';
import { CelCompileError, CelCostError, CelRuntimeError } from './errors.ts';
import { registerFormatFunctions } from './format-functions.ts';
import { registerGoPatterns, withGoPatterns } from './go-pattern.ts';
import { allowHasOnAnything } from './has-macro.ts';
import { registerListExtension } from './list-extension.ts';
import { celMap } from './map-value.ts';
import { withOptionalElements } from './optional-elements.ts';
import { registerQuantityFunctions } from './quantity-functions.ts';
import { registerSemverFunctions } from './semver-functions.ts';
import { registerUrlFunctions } from './url-functions.ts';

export interface CelProgram {
  /** `bool`, `string`, `dyn`...: what the type checker says the result is. */
  readonly type: string;
  /** The syntax tree, for those who estimate what it costs. */
  readonly tree: unknown;
  /** Throws a `CelRuntimeError`: a `CelCostError` when it costs too much. `budget` is charged with the cost. */
  evaluate(variables: Readonly<Record<string, unknown>>, budget?: CostBudget): unknown;
}

/** Times as text, in the forms that Go gives them. */
function registerTimeTexts(environment: Environment): void {
  environment
    .registerFunction('string(google.protobuf.Timestamp): string', (time: Date) =>
      time.toISOString().replace(/\.?0*Z$/, 'Z'),
    )
    .registerFunction('string(google.protobuf.Duration): string', (duration: object) => String(duration));
}

let base: Environment | undefined;

/** An environment with every function library, and no variables. */
export function newEnvironment(): Environment {
  if (base === undefined) {
    base = new Environment({ homogeneousAggregateLiterals: false, enableOptionalTypes: true });
    registerListFunctions(base);
    registerListExtension(base);
    registerSetFunctions(base);
    registerStringFunctions(base);
    registerQuantityFunctions(base);
    registerAddressFunctions(base);
    registerUrlFunctions(base);
    registerFormatFunctions(base);
    registerSemverFunctions(base);
    registerComprehensions(base);
    registerGoPatterns(base);
    registerTimeTexts(base);
  }
  return base.clone();
}

/** Compiles expressions over a fixed set of variables, with the function libraries that Kubernetes adds to CEL. */
export class CelCompiler {
  readonly #environment: Environment;
  readonly #programs = new Map<string, CelProgram>();

  /** `variables`: the CEL type of each. */
  constructor(
    variables: Readonly<Record<string, string>>,
    extend: (environment: Environment) => void = () => undefined,
  ) {
    this.#environment = newEnvironment();
    extend(this.#environment);
    for (const [name, type] of Object.entries(variables)) this.#environment.registerVariable(name, type);
  }

  /** Throws a `CelCompileError`. */
  compile(expression: string): CelProgram {
    const known = this.#programs.get(expression);
    if (known !== undefined) return known;
    const program = this.#compile(expression);
    this.#programs.set(expression, program);
    return program;
  }

  #compile(expression: string): CelProgram {
    try {
      const parsed = this.#environment.parse(withGoPatterns(withOptionalElements(expression)));
      allowHasOnAnything(parsed.ast);
      const checked = parsed.check();
      if (!checked.valid) throw new CelCompileError(messageOf(checked.error, expression));
      const meter = new CostMeter();
      meter.attach(parsed.ast);
      return {
        type: checked.type ?? 'dyn',
        tree: parsed.ast,
        evaluate(variables, budget) {
          meter.reset();
          try {
            const value: unknown = parsed({ ...variables });
            meter.check();
            return value;
          } catch (error) {
            meter.check();
            throw error instanceof CelCostError ? error : new CelRuntimeError(runtimeMessage(error));
          } finally {
            budget?.charge(meter.spent);
          }
        },
      };
    } catch (error) {
      if (error instanceof ParseError) throw new CelCompileError(messageOf(error, expression));
      throw error;
    }
  }
}

/** An error of the parser or the checker here, as the original's would tell it. */
export function messageOf(error: ParseError | CelTypeError | undefined, expression: string): string {
  const { summary = 'invalid expression', range, node } = error ?? {};
  const start = range?.start ?? node?.pos ?? 0;
  const overload = /^no such overload: (\S+) (\S+) (\S+)$/.exec(summary);
  if (overload !== null) {
    const [, left = '', operator = '', right = ''] = overload;
    const operand = (node as { args?: readonly { end?: number }[] } | undefined)?.args?.[0];
    const at = expression.indexOf(operator, operand?.end ?? start);
    const what = `found no matching overload for '_${operator}_' applied to '(${left}, ${right})'`;
    return compileMessage(at === -1 ? start : at, what, expression);
  }
  // The place of a field is that of its dot.
  const field = /^No such key: (.*)$/.exec(summary);
  if (field !== null) return compileMessage(Math.max(start - 1, 0), `undefined field '${field[1]}'`, expression);
  const text = summary.replace(/^Unknown variable: (.*)$/, "undeclared reference to '$1' (in container '')");
  return compileMessage(start, error instanceof ParseError ? `Syntax error: ${text}` : text, expression);
}

/** In the form of the original's checker: `ERROR: <input>:1:6: ...`, the expression, and a caret. */
function compileMessage(at: number, summary: string, expression: string): string {
  const before = expression.slice(0, at);
  const line = before.split('\n').length;
  const column = at - (before.lastIndexOf('\n') + 1);
  const text = expression.split('\n')[line - 1] ?? '';
  return `ERROR: <input>:${line}:${column + 1}: ${summary}\n | ${text}\n | ${'.'.repeat(column)}^`;
}

function runtimeMessage(error: unknown): string {
  const summary =
    error instanceof EvaluationError || error instanceof CelTypeError || error instanceof ParseError
      ? error.summary
      : error instanceof Error
        ? error.message
        : String(error);
  return summary
    .replace(/^No such key: index out of bounds, index (-?\d+).*$/, 'index out of bounds: $1')
    .replace(/^No such key:/, 'no such key:');
}

/** A JSON value as CEL sees it without a schema: whole numbers are ints. */
export function toCel(value: unknown): unknown {
  if (typeof value === 'number') return Number.isInteger(value) ? BigInt(value) : value;
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(toCel);
  const map: Record<string, unknown> = {};
  for (const name of Object.keys(value)) {
    const item = (value as Record<string, unknown>)[name];
    if (item !== undefined) map[name] = toCel(item);
  }
  return celMap(map);
}
