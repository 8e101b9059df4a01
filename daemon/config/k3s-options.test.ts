import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import t from 'tap';
import { addConfigOptions, loadConfig } from './config.ts';
import { k3sOptions } from './k3s-options.ts';

function errorOf(...args: string[]): string {
  const written: string[] = [];
  const command = new Command().exitOverride().configureOutput({ writeErr: (text) => written.push(text) });
  try {
    addConfigOptions(command).parse(args, { from: 'user' });
  } catch {
    return written.join('');
  }
  return 'accepted';
}

t.test("a flag or key of k3s is refused with Balsa's way", async (t) => {
  t.match(errorOf('--default-local-storage-path', '/mnt'), /unknown option .* default StorageClass/);
  t.notMatch(errorOf('--etcd-s3-secret-key=hunter2'), 'hunter2');
  t.match(errorOf('--node-nme=a'), /^error: unknown option '--node-nme=a'\n/);
  for (const key of ['cluster-cidr', 'clusterCidr']) {
    const config = join(t.testdir({ file: `${key}: 10.42.0.0/16\n` }), 'file');
    t.throws(() => loadConfig({ config }, {}), { message: /:1: unknown option .* use --pod-cidr$/ });
  }
});

t.test('the table agrees with the options and the guide', async (t) => {
  const guide = readFileSync(new URL('../../docs/guide/k3s.md', import.meta.url), 'utf8');
  const help = addConfigOptions(new Command()).helpInformation();
  for (const [name, advice] of k3sOptions) {
    t.match(errorOf(`--${name}=x`), advice, name);
    t.match(guide, new RegExp(`\`${name}[\`:]`), name);
    if (!advice.includes('balsactl')) for (const [flag] of advice.matchAll(/--[\w-]+/g)) t.match(help, `${flag} `);
  }
});
