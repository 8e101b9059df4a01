import { type CST, Lexer, Parser } from 'yaml';

/** What this needs of the package's lexer, which declares it private. Its version is pinned for that. */
interface LexerSteps {
  indentNext: number;
  parseFlowCollection(): Generator<string, string>;
  parseQuotedScalar(): Generator<string, string>;
}

/**
 * Returns the syntax tree of `text`. As in Kubernetes' parser, and against the YAML specification, lines within brackets,
 * braces or quotes may have any indentation: many manifests rely on that.
 */
export function* yamlTokens(text: string, onNewLine: (offset: number) => void): Generator<CST.Token> {
  const lexer = new Lexer();
  const steps = lexer as unknown as LexerSteps;
  for (const name of ['parseFlowCollection', 'parseQuotedScalar'] as const) {
    const step = steps[name];
    steps[name] = function* () {
      const { indentNext } = steps;
      steps.indentNext = 0;
      const next = yield* step.call(steps);
      steps.indentNext = indentNext;
      return next;
    };
  }
  const parser = new Parser(onNewLine);
  onNewLine(0);
  for (const lexeme of lexer.lex(text)) yield* parser.next(lexeme);
  yield* parser.end();
}
