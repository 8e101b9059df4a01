import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { apiVersionOf } from '../../daemon/apimachinery/resource.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { root } from './pages.ts';

await t.test('the plugin reference lists the descriptor of every stable resource', async (t) => {
  const rows = readFileSync(join(root, 'docs/reference/plugins.md'), 'utf8').matchAll(/^\| `(\S*v\d)` \| (.*) \|$/gm);
  const listed = [...rows].flatMap(([, api, names]) => names!.split(', ').map((name) => `${api} ${name}`));
  const stable = Object.entries(resources).filter(([, { version }]) => /^v\d$/.test(version));
  t.strictSame(listed.sort(), stable.map(([name, each]) => `${apiVersionOf(each)} \`${name}\``).sort());
});
