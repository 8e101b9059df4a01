import { type Token, textOf, tokensOf } from './lexer.ts';
import { expandBind, expandMacro } from './macros.ts';
import {
  call,
  dottedName,
  type Entries,
  type Expression,
  type Item,
  literal,
  partsOf,
  SyntaxProblem,
} from './syntax.ts';
import { isInt64, isUint64, Uint } from './values.ts';

/** CEL's grammar, with optional fields and elements. Of several faults the first is told, in the words of upstream's parser. */

const mostCharacters = 100_000;
const mostLevels = 250;

/** Words that CEL keeps for later; fields may have these names. */
export const reservedWords: ReadonlySet<string> = new Set(
  'as break const continue else for function if import let loop package namespace return var void while'.split(' '),
);

/** From the loosest to the tightest, below `||` and `&&`. */
const binaryLevels = [
  ['<', '<=', '>', '>=', '==', '!=', 'in'],
  ['+', '-'],
  ['*', '/', '%'],
] as const;

const constants = new Map([
  ['true', true],
  ['false', false],
  ['null', null],
]);

const operandSigns = ['[', '{', '(', '.', '-', '!', 'true', 'false', 'null'];
const operandKinds = 'NUM_FLOAT, NUM_INT, NUM_UINT, STRING, BYTES, IDENTIFIER';
const beginsOperand = ({ kind, text }: Token): boolean =>
  kind === 'sign' ? operandSigns.includes(text) : kind !== 'end';

class Parser {
  readonly #tokens: readonly Token[];
  #next = 0;
  #depth = 0;
  readonly #hasBind: boolean;

  constructor(source: string, hasBind: boolean) {
    this.#hasBind = hasBind;
    this.#tokens = tokensOf(source);
  }

  whole(): Expression {
    const tree = this.#expression();
    if (this.#peek().kind !== 'end') throw this.#unexpected('<EOF>', this.#peek(1).kind === 'end');
    return tree;
  }

  #peek(ahead = 0): Token {
    return this.#tokens[this.#next + ahead] ?? this.#tokens.at(-1)!;
  }

  /** Passes the next token if it is one of the signs. */
  #take(...signs: readonly string[]): Token | undefined {
    const token = this.#peek();
    if (token.kind !== 'sign' || !signs.includes(token.text)) return undefined;
    this.#next++;
    return token;
  }

  #expect(sign: string, listed = `'${sign}'`): Token {
    const token = this.#take(sign);
    if (token !== undefined) return token;
    const { kind, at } = this.#peek();
    if (kind === 'end' && listed === "')'") throw new SyntaxProblem(at, "Syntax error: missing ')' at '<EOF>'");
    throw this.#unexpected(listed, this.#peek(1).text === sign);
  }

  /** `isExtra`: all would be well without the token. */
  #unexpected(wanted: string, isExtra: boolean): SyntaxProblem {
    const { at, text } = this.#peek();
    return new SyntaxProblem(
      at,
      `Syntax error: ${isExtra ? 'extraneous' : 'mismatched'} input '${text}' expecting ${wanted}`,
    );
  }

  #expression(): Expression {
    if (++this.#depth > mostLevels) throw new SyntaxProblem(-1, `expression recursion limit exceeded: ${mostLevels}`);
    let tree = this.#logical('||');
    const question = this.#take('?');
    if (question !== undefined) {
      const yes = this.#logical('||');
      this.#expect(':');
      tree = call(question.at, '_?_:_', tree, yes, this.#expression());
    }
    this.#depth--;
    return tree;
  }

  /** Joined by halves, so that a long row of conditions makes no deep tree. */
  #logical(sign: '||' | '&&'): Expression {
    const operand = () => (sign === '||' ? this.#logical('&&') : this.#binary(0));
    const operands = [operand()];
    const places: number[] = [];
    for (let token = this.#take(sign); token !== undefined; token = this.#take(sign)) {
      places.push(token.at);
      operands.push(operand());
    }
    const joined = (first: number, last: number): Expression => {
      if (first === last) return operands[first]!;
      const middle = (first + last) >> 1;
      return call(places[middle]!, `_${sign}_`, joined(first, middle), joined(middle + 1, last));
    };
    return joined(0, places.length);
  }

  #binary(level: number): Expression {
    const signs = binaryLevels[level];
    if (signs === undefined) return this.#unary();
    let tree = this.#binary(level + 1);
    for (let token = this.#take(...signs); token !== undefined; token = this.#take(...signs)) {
      tree = call(token.at, token.text === 'in' ? '@in' : `_${token.text}_`, tree, this.#binary(level + 1));
    }
    return tree;
  }

  #unary(): Expression {
    const first = this.#isNegativeNumber() ? undefined : this.#take('!', '-');
    if (first === undefined) return this.#member();
    let count = 1;
    while (this.#take(first.text) !== undefined) count++;
    const operand = this.#member();
    return count % 2 === 0 ? operand : call(first.at, `${first.text}_`, operand);
  }

  #isNegativeNumber(): boolean {
    return this.#peek().text === '-' && ['int', 'double'].includes(this.#peek(1).kind);
  }

  #member(): Expression {
    let tree = this.#primary();
    for (let token = this.#take('.', '['); token !== undefined; token = this.#take('.', '[')) {
      const isOptional = this.#take('?') !== undefined;
      if (token.text === '[') {
        tree = call(token.at, isOptional ? '_[?_]' : '_[_]', tree, this.#expression());
        this.#expect(']');
        continue;
      }
      const name = this.#name(isOptional ? '.?' : '.');
      const open = isOptional ? undefined : this.#take('(');
      if (open !== undefined) tree = this.#call(open.at, name, tree);
      else
        tree = this.#orMessage({ kind: 'field', at: token.at, mode: isOptional ? 'optional' : 'read', of: tree, name });
    }
    return tree;
  }

  #name(after: string): string {
    const { kind, text, at } = this.#peek();
    if (kind !== 'name') {
      throw new SyntaxProblem(
        at,
        `Syntax error: no viable alternative at input '${after}${kind === 'end' ? '' : text}'`,
      );
    }
    this.#next++;
    return text;
  }

  #primary(): Expression {
    if (this.#isNegativeNumber()) return this.#number(this.#take('-'));
    const token = this.#peek();
    const { kind, text, at } = token;
    if (kind === 'int' || kind === 'uint' || kind === 'double') return this.#number(undefined);
    if (kind === 'name' || this.#take('.') !== undefined) return this.#named();
    if (!beginsOperand(token) || text === '!' || text === '-') throw this.#noOperand();
    this.#next++;
    if (kind === 'text') return literal(at, textOf(token));
    if (constants.has(text)) return literal(at, constants.get(text)!);
    if (text === '[') return { kind: 'list', at, items: this.#separated(']', () => this.#item()) };
    if (text === '{') return this.#entries(at, undefined);
    const inner = this.#expression();
    this.#expect(')');
    return inner;
  }

  #noOperand(): SyntaxProblem {
    const [before, opening] = [this.#peek(-2), this.#peek(-1)];
    const isArgument = this.#next >= 2 && opening.text === '(' && before.kind === 'name';
    const signs = operandSigns.flatMap((sign) => (sign === '(' && isArgument ? [sign, ')'] : sign));
    return this.#unexpected(`{'${signs.join("', '")}', ${operandKinds}}`, beginsOperand(this.#peek(1)));
  }

  #number(minus: Token | undefined): Expression {
    const { kind, text, at: own } = this.#tokens[this.#next++]!;
    const at = minus?.at ?? own;
    if (kind === 'double') {
      if (Number.isFinite(Number(text))) return literal(at, minus === undefined ? Number(text) : -Number(text));
    } else {
      const value = BigInt(text.replace(/u$/i, '')) * (minus === undefined ? 1n : -1n);
      if (kind === 'int' ? isInt64(value) : isUint64(value))
        return literal(at, kind === 'int' ? value : new Uint(value));
    }
    throw new SyntaxProblem(at, `invalid ${kind} literal`);
  }

  #named(): Expression {
    const { at } = this.#peek();
    const name = this.#name('.');
    if (reservedWords.has(name)) throw new SyntaxProblem(at, `reserved identifier: ${name}`);
    const open = this.#take('(');
    return open === undefined ? this.#orMessage({ kind: 'name', at, name }) : this.#call(open.at, name, undefined);
  }

  #orMessage(tree: Expression): Expression {
    const name = this.#peek().text === '{' ? dottedName(tree) : undefined;
    return name === undefined ? tree : this.#entries(this.#take('{')!.at, name);
  }

  #call(at: number, name: string, target: Expression | undefined): Expression {
    const args: Expression[] = [];
    if (this.#take(')') === undefined) {
      do args.push(this.#expression());
      while (this.#take(',') !== undefined);
      this.#expect(')');
    }
    const isMethod = target !== undefined;
    const all = isMethod ? [target, ...args] : args;
    const bound = this.#hasBind && isMethod ? expandBind(at, name, all) : undefined;
    return bound ?? expandMacro(at, name, target, args) ?? { kind: 'call', at, name, isMethod, args: all };
  }

  #item(): Item {
    const isOptional = this.#take('?') !== undefined;
    return { isOptional, value: this.#expression() };
  }

  #entries(at: number, message: string | undefined): Entries {
    const entries = this.#separated('}', () => {
      const isOptional = this.#take('?') !== undefined;
      const key = message === undefined ? this.#expression() : literal(this.#peek(1).at, this.#name('{'));
      this.#expect(':');
      return { isOptional, key, value: this.#expression() };
    });
    return { kind: 'entries', at, message, entries };
  }

  /** Up to and with `end`; a comma may follow the last. */
  #separated<T>(end: string, read: () => T): T[] {
    const all: T[] = [];
    while (this.#take(end) === undefined) {
      all.push(read());
      if (this.#take(',') !== undefined) continue;
      this.#expect(end, `{'${end}', ','}`);
      break;
    }
    return all;
  }
}

/** `a + b + c ...` is read in a loop, but all who come after the parser walk it by recursion. A macro makes three levels. */
function checkDepth(tree: Expression): void {
  let level = [tree];
  for (let depth = 0; level.length > 0; depth++) {
    if (depth > 3 * mostLevels) throw new SyntaxProblem(-1, 'max recursion depth exceeded');
    level = level.flatMap(partsOf);
  }
}

/** `hasBind`: `cel.bind` is a macro. Throws a `SyntaxProblem`. */
export function parse(source: string, hasBind: boolean): Expression {
  if (source.length > mostCharacters) {
    const sizes = `size: ${source.length}, limit ${mostCharacters}`;
    throw new SyntaxProblem(-1, `expression code point size exceeds limit: ${sizes}`);
  }
  const tree = new Parser(source, hasBind).whole();
  checkDepth(tree);
  return tree;
}
