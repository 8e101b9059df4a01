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
    'unheard_of_auth on;',
    'modsecurity on;',
    'denny all;',
    'Deny from all',
    'alow 10.0.0.0/8;',
    'gzip on;\u00a0deny\u00a0all;',
    '\u200breturn 403;',
    '"deny all;"',
    'return "403"',
    'gzip on\n auth_request /x;',
    'access_log off\n internal;',
    'add_header A b\n internal;',
    'gzip on\n if ($arg_a) { return 403; }',
    'rewrite_by_lua_block { if a then ngx.exit(403) end }',
    'rewrite_by_lua_block { require("login").check(); }',
    'set $a 0; set_by_lua $a "b"; if ($a) { return 403; }',
    'limit_except GET { deny all; }',
    'deny 10.0.0.0/33;',
    'deny all',
    '# comment\rauth_request /x;',
    'gzip on\n deny all;',
    'proxy_buffers 4 8k\n deny all;',
    'more_set_headers "A: b"\n deny all;',
    'proxy_ssl_verify on;',
    'more_clear_input_headers X-User-*;',
    'if ($unknown) { more_set_input_headers "X-User: a"; }',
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

t.test('what is not understood and is no guard is reported, wherever it stands', async (t) => {
  for (const part of [
    'unheard_of on;',
    'more_set_headers "Access-Control-Allow-Origin: *"',
    'add_header A "b;',
    'gzip on;;',
    'gzip on\n return 301 /new;',
    'set_real_ip_from 10.0.0.0/8; real_ip_header CF-Connecting-IP;',
    'resolver 10.0.0.10;',
    'proxy_ssl_verify off;',
    'include /etc/nginx/mime.types;',
    'types { text/plain log; }',
    'try_files $uri /index.html;',
    'more_set_input_headers "X-Request-Start: t=$msec";',
    'rewrite ^/old/(?<rest>.*) /new/$rest;',
    'return 200 $hostname;',
    'if ($https != on) { return 302 https://$host$request_uri; }',
    'if ($unknown) { set $a 1; } add_header A $a;',
    'header_filter_by_lua_block { ngx.header.server = nil }',
    'set_by_lua_block $a { return os.time() }',
    'add_header A b;'.repeat(2000),
  ])
    for (const kind of ['server', 'configuration'])
      for (const text of [part, `location /a { ${part} }`])
        t.equal(verdict(kind, text), 'reported', `${kind}: ${text.slice(0, 80)}`);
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
