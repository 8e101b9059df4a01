import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The minor versions whose changelogs a tree has. */
function minorsOf(tree: string): number[] {
  return readdirSync(join(tree, 'CHANGELOG'))
    .flatMap((file) => /^CHANGELOG-1\.(\d+)\.md$/.exec(file)?.[1] ?? [])
    .map(Number)
    .sort((a, b) => a - b);
}

/** The entries under each heading "Bug or Regression" of a changelog, each on one line. */
function entriesOf(changelog: string): string[] {
  return changelog
    .split(/^(?=#+ )/m)
    .filter((section) => /^#+ Bug or Regression\s/.test(section))
    .flatMap((section) => section.split(/^- /m).slice(1))
    .map((entry) => entry.replace(/\s+/g, ' ').trim());
}

/**
 * The bug fixes in the new tree's changelogs, from the old tree's minor version on. That version's are included, because
 * its patch releases may have come after the port.
 *
 * A fix is listed in a pre-release, again in the release, and under another number in each patch release that it was
 * picked into. So an entry counts as known by its pull request or by its text.
 */
export function bugFixes(oldTree: string, newTree: string): string[] {
  const first = Math.max(...minorsOf(oldTree));
  const entries = minorsOf(newTree)
    .filter((minor) => minor >= first)
    .flatMap((minor) => entriesOf(readFileSync(join(newTree, `CHANGELOG/CHANGELOG-1.${minor}.md`), 'utf8')));

  const known = new Set<string>();
  const fixes: string[] = [];
  for (const entry of entries) {
    const [, text = entry, pull] = /^(.*?) \(\[(#\d+)\]/.exec(entry) ?? [];
    const marks = pull === undefined ? [text] : [pull, text];
    if (!marks.some((mark) => known.has(mark))) fixes.push([...marks, ...(/\[SIG .*\]$/.exec(entry) ?? [])].join(' '));
    for (const mark of marks) known.add(mark);
  }
  return fixes;
}
