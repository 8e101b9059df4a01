import t from 'tap';
import { readCaBundle, readTlsSecret } from '../haproxy/certificates.ts';
import { createCa } from '../transport/tls/certificate.ts';
import { parseSetting } from './annotations.ts';
import { readPasswords } from './passwords.ts';

const { cert, key } = await createCa('ca', new Date());
const secret = (text: string, ...keys: string[]) => ({
  metadata: {},
  data: Object.fromEntries(keys.map((name) => [name, Buffer.from(text).toString('base64')])),
});

const readers: [string, string, (text: string) => unknown][] = [
  ['CA', cert, readCaBundle],
  ['key pair', `${key}\n${cert}`, (text) => readTlsSecret(secret(text, 'tls.crt', 'tls.key'))],
  ['htpasswd', 'ann:{PLAIN}a\nbob:{PLAIN}b\n', (text) => readPasswords(secret(text, 'auth'))],
  ['auth-map', '{PLAIN}a\n', (text) => readPasswords(secret(text, 'ann'), 'auth-map')],
  ['headers', 'DNT,\nRange', (text) => parseSetting('cors-allow-headers', text.trim())],
  ['snippet', '# note\nlocation /a {\ndeny all;\n}', (text) => parseSetting('server-snippet', text)],
];

t.test('line endings, indentation and a byte order mark change nothing', async (t) => {
  for (const [name, text, read] of readers)
    for (const end of ['\r\n', '\r', ' \n\t', '\n\n', '\n\u00a0'])
      t.same(read(`\ufeff${text.replaceAll('\n', end)}`), read(text), `${name} with ${JSON.stringify(end)}`);
});
