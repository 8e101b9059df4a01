import t from 'tap';
import { nginxPrefix } from '../../apimachinery/ingress-class.ts';
import { annotationsOf } from '../annotations.ts';
import { parseDirectives } from './syntax.ts';

function verdict(kind: string, text: string): string {
  const annotations = { [`${nginxPrefix}${kind}-snippet`]: text };
  const { closed, warnings } = annotationsOf({ metadata: { annotations }, spec: {} });
  return closed ? 'closed' : warnings.length > 0 ? 'reported' : 'applied';
}

t.test('words end where they do in nginx', async (t) => {
  t.same(parseDirectives('a b#c d} "e;\\"" \'\' f\\;g \\.h;# i;\r\nj{k;}'), [
    { name: 'a', args: ['b#c', 'd}', 'e;"', '', 'f\\;g', '\\.h'] },
    { name: 'j', args: [], block: [{ name: 'k', args: [] }] },
  ]);
  for (const text of ['a', 'a "b;', 'a "b"c;', ';', '}', 'a {', 'a { b }', 'a{'.repeat(5000), 'a;'.repeat(9000)])
    t.throws(() => parseDirectives(text), /unexpected|longer/, text.slice(0, 20));
});

t.test('what may guard and is not understood closes, wherever it stands', async (t) => {
  for (const guard of [
    'auth_request /x;',
    'include guards.conf;',
    'unheard_of on;',
    'limit_except GET { deny all; }',
    'deny 10.0.0.0/33;',
    'deny all',
    '# comment\rauth_request /x;',
    'gzip on\n deny all;',
    'proxy_buffers 4 8k\n deny all;',
    'more_set_headers "A: b"\n deny all;',
    'proxy_ssl_verify on;',
    'more_clear_input_headers X-User-*;',
    'more_set_input_headers "X-User: $unknown";',
    'if ($geoip_country_code != DE) { return 302 /login; }',
    'if (-f /down) { return 503; }',
    'set $a 0; if ($unknown) { set $a 1; } if ($a) { return 403; }',
    'set $a $unknown; if ($arg_a) { set $a 0; } if ($a) { return 403; }',
    'auth_request_set $a $upstream_http_a; if ($a) { return 403; }',
    'location ~ (a)\\1 { deny all; }',
    'location ~ (a)\\1 { rewrite ^ /; }',
    'if ($arg_a) { return 403; }'.repeat(300),
  ])
    for (const kind of ['server', 'configuration', 'auth'])
      for (const text of [guard, `location /a { ${guard} }`, `gzip on; if ($arg_a) { ${guard} }`])
        t.equal(verdict(kind, text), 'closed', `${kind}: ${text.slice(0, 80)}`);
  t.equal(verdict('auth', 'proxy_set_header X-Group $unknown;'), 'closed');
});

t.test('what keeps nobody out closes nothing', async (t) => {
  for (const [kind, text, wanted] of [
    ['configuration', 'proxy_cache one; expires 1d;', 'reported'],
    ['configuration', 'if ($unknown) { add_header A b; }', 'reported'],
    ['configuration', 'set $proxy_upstream_name other;', 'reported'],
    ['configuration', 'add_header X-Frame-Options deny; # deny all;', 'applied'],
    ['configuration', 'proxy_set_header Connection $connection_upgrade; proxy_http_version 1.1;', 'applied'],
    ['server', 'add_header Content-Security-Policy "img-src *;\n  font-src *";', 'applied'],
    ['server', 'proxy_set_header A b;', 'reported'],
    ['server', 'location /a { proxy_pass http://other; }', 'reported'],
    ['auth', 'proxy_set_header X-Forwarded-Host $http_host;', 'applied'],
  ])
    t.equal(verdict(kind, text), wanted, text);
});
