import { CST, Lexer, Parser } from 'yaml';

type Lexemes = Iterator<string, void>;

/** Takes the lexemes of a whole scalar or flow collection, or else one lexeme. Returns none at the end of the text. */
function takeNode(lexemes: Lexemes): string[] {
  const node: string[] = [];
  let depth = 0;
  for (let next = lexemes.next(); !next.done; next = lexemes.next()) {
    // The text of a plain or block scalar follows its marker, and may look like a bracket.
    const mark = node.at(-1) === CST.SCALAR ? '' : next.value;
    node.push(next.value);
    if (mark === '[' || mark === '{') depth++;
    if (mark === ']' || mark === '}') depth--;
    if (mark === CST.FLOW_END || (depth <= 0 && mark !== CST.SCALAR)) break;
  }
  return node;
}

/** Returns the lexemes of `text` as if it followed `prefix` in a new document. The two are not joined, which would copy the text. */
function lexAfter(prefix: string, text: string): Lexemes {
  const lexer = new Lexer();
  Array.from(lexer.lex(`---\n${prefix}`, true));
  return lexer.lex(text);
}

/** Whether a flow collection or a quoted scalar reaches the end of a line, where the lexer may have cut it short. */
function mayBeCut(node: readonly string[], text: string, offset: number): boolean {
  const [first = ''] = node;
  if (first === '[' || first === '{') return node.includes('\n');
  return /^["']/.test(first) && text[offset + first.length] === '\n';
}

/**
 * Returns the syntax tree of `text`, which has no control characters but tabs and line feeds. As in Kubernetes' parser, and against the
 * YAML specification, lines within brackets, braces or quotes may have any indentation: many manifests rely on that. Such a node is
 * lexed again as a document of its own, and the text after it as the rest of an item of the same block collection.
 */
export function* yamlTokens(text: string, onNewLine: (offset: number) => void): Generator<CST.Token> {
  const parser = new Parser(onNewLine);
  onNewLine(0);
  let lexemes: Lexemes = new Lexer().lex(text);
  for (let node = takeNode(lexemes); node.length > 0; node = takeNode(lexemes)) {
    const start = parser.offset;
    const whole = mayBeCut(node, text, start) ? takeNode(lexAfter('', text.slice(start))) : node;
    for (const lexeme of whole) yield* parser.next(lexeme);
    if (whole === node || whole.join('') === node.join('')) continue;
    const block = parser.stack.findLast((token) => token.type === 'block-map' || token.type === 'block-seq');
    // Only an invalid node starts left of its collection. Its column keeps the cost of all prefixes linear.
    const indent = Math.min(block?.indent ?? 0, start - text.lastIndexOf('\n', start));
    // FLOW_END: a document marker follows. The spaces after the dash are more than the lexer looks ahead.
    const prefix = whole.at(-1) === CST.FLOW_END ? '' : `${' '.repeat(indent)}-   `;
    lexemes = lexAfter(prefix, text.slice(parser.offset));
  }
  yield* parser.end();
}
