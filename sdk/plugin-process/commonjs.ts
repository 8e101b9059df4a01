// Recognizes CommonJS files, and finds what they require, without running them.
import vm from 'node:vm';
import { type Token, tokenizer, tokTypes } from 'acorn';

/** The variables of a CommonJS file. */
export const commonJsScope = ['exports', 'require', 'module', '__filename', '__dirname'];

const relativeRequire = /(?<![\w$]|[^.]\.)require\s*\(\s*(['"`])(\.{0,2}\/[^'"`\n]*|\.{1,2})\1\s*\)/g;

function parses(code: string, isCommonJs: boolean): boolean {
  try {
    if (isCommonJs) vm.compileFunction(code, commonJsScope);
    else new vm.SourceTextModule(code);
    return true;
  } catch (error) {
    if (error instanceof SyntaxError) return false;
    throw error;
  }
}

/** `isForEffect`: the file is imported without names. A UMD bundle then has to find no `module`, so that it sets its global. */
export function isCommonJsFile(path: string, code: string, isForEffect: boolean): boolean {
  if (/\.c[jt]s$/.test(path)) return true;
  if (!path.endsWith('.js') || (isForEffect && /typeof (module|exports)\b/.test(code))) return false;
  return /\bmodule\.exports\b|\bexports[.[,)]|\brequire\s*\(/.test(code) && parses(code, true);
}

/** Returns an ES module with a `require` function. Undefined if it calls none, tests for one, or has its own. */
export function withRequire(code: string): string | undefined {
  if (!/\brequire\s*\(/.test(code) || /typeof require\b|createRequire/.test(code)) return undefined;
  const extended = `${code}\nfunction require(specifier) { return (globalThis.require ?? import.meta.require)(specifier); }`;
  return parses(extended, false) ? extended : undefined;
}

/** Returns the relative paths that `code` requires, outside its comments, strings and regular expressions. */
export function requiredPaths(code: string, isCommonJs: boolean): string[] {
  const tokens = tokenizer(code, { ecmaVersion: 'latest', sourceType: isCommonJs ? 'script' : 'module' });
  let token: Token | undefined;
  let isReadable = true;
  const startsName = (index: number): boolean => {
    try {
      while (isReadable && (token?.start ?? -1) < index) token = tokens.getToken();
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
      // V8 decides whether the file is valid. A file too many is read, rather than one too few.
      isReadable = false;
    }
    return !isReadable || (token?.start === index && token.type === tokTypes.name);
  };
  return [...code.matchAll(relativeRequire)].filter(({ index }) => startsName(index)).map((match) => match[2]!);
}
