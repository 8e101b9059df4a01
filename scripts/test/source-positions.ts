// With --enable-source-maps, each test process would parse the maps of all its modules, although only a failure needs any.
import { existsSync, readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { dirname, relative, resolve } from 'node:path';

/** Replaces each `<compiled file>:<line>:<column>` in a failure's text with the position in the source. Paths are relative to `root`. */
export const withSourcePositions = (text: string, root: string): string =>
  text.replace(/(?<![\w./-])(?:file:\/\/)?([\w./-]+\.js):(\d+):(\d+)/g, (position, file, line, column) => {
    const map = resolve(root, `${file}.map`);
    if (!existsSync(map)) return position;
    const entry = new SourceMap(JSON.parse(readFileSync(map, 'utf8'))).findEntry(line - 1, column - 1);
    if (!('originalSource' in entry)) return position;
    const source = relative(root, resolve(dirname(map), entry.originalSource));
    return `${source}:${entry.originalLine + 1}:${entry.originalColumn + 1}`;
  });
