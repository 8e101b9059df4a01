import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { root } from './pages.ts';

const wordsCompared = 4;

/** Returns the beginnings that several entries of one release share. A merge leaves such pairs: an old and a new wording. */
function repeatedBeginnings(changelog: string): string[] {
  return changelog.split(/^## /m).flatMap((release) => {
    const beginnings = [...release.matchAll(/^- (.*)/gm)].map(([, entry = '']) =>
      entry
        .replace(/\]\([^)]*\)|[[\]`*]/g, '')
        .split(' ')
        .slice(0, wordsCompared)
        .join(' '),
    );
    return beginnings.filter((beginning, index) => beginnings.indexOf(beginning) !== index);
  });
}

t.test('an entry in two wordings is found', async (t) => {
  const entries = ['- [`balsactl console`](a.md) opens a console.', '- `balsactl console` opens a page with logs.'];
  t.strictSame(repeatedBeginnings(['## 0.2.0', ...entries].join('\n')), ['balsactl console opens a']);
  t.strictSame(repeatedBeginnings(['## 0.2.0', entries[0], '## 0.1.1', entries[1]].join('\n')), []);
});

t.test('no two entries of a release begin alike', async (t) => {
  t.strictSame(repeatedBeginnings(readFileSync(join(root, 'CHANGELOG.md'), 'utf8')), []);
});
