import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t from 'tap';
import { requireRoot } from '../../harness/test-node.ts';

requireRoot();
const environment = join(import.meta.dirname, '../../../deploy/archive/environment');

/** The bundle that the archive's launcher names on a host with only these files. */
function bundleAmong(files: Record<string, string>, env: object = {}): string {
  const root = t.testdir();
  const directories = ['/usr/lib/ssl', '/var/lib', '/etc'];
  for (const directory of directories) mkdirSync(join(root, directory), { recursive: true });
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  const mounts = directories.map((directory) => `mount --bind "$0${directory}" ${directory}`).join('; ');
  const script = `${mounts}; . "$1"; printf %s "$SSL_CERT_FILE"`;
  const options = { encoding: 'utf8', env: { PATH: process.env['PATH'], ...env } } as const;
  return execFileSync('unshare', ['--mount', 'sh', '-ec', script, root, environment], options);
}

const fedora = '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem';
for (const path of ['/usr/lib/ssl/cert.pem', fedora, '/var/lib/ca-certificates/ca-bundle.pem', '/etc/ssl/cert.pem'])
  t.equal(bundleAmong({ [path]: 'CA' }), path);
t.equal(bundleAmong({ [fedora]: 'CA', '/usr/lib/ssl/certs/.keep': '' }), fedora, 'an empty directory has no CAs');
t.equal(bundleAmong({ [fedora]: '', '/etc/ssl/cert.pem': 'CA' }), '/etc/ssl/cert.pem', 'nor has an empty file');
t.equal(bundleAmong({ [fedora]: 'CA' }, { SSL_CERT_FILE: '/own.pem' }), '/own.pem');
t.equal(bundleAmong({ [fedora]: 'CA' }, { NODE_EXTRA_CA_CERTS: '/own.pem' }), fedora, 'extra CAs replace none');
