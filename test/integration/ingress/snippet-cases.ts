/** Snippets on an Ingress with the path `/`, and what becomes of requests. nginx 1.22 does the same, but for the rows in `own`. */

/** The outcome is a status with its `Location` or body, or the URL that the backend gets. */
type Row = readonly [
  path: string,
  outcome: string,
  more?: {
    readonly method?: string;
    readonly localAddress?: string;
    readonly headers?: Record<string, string>;
    readonly backendGets?: Record<string, string | undefined>;
    readonly clientGets?: Record<string, string | undefined>;
  },
];

interface SnippetCase {
  readonly server?: string;
  readonly configuration?: string;
  readonly rows: readonly Row[];
  readonly own?: readonly Row[];
}

const inside = { localAddress: '10.9.0.8' };

/** By host. */
export const snippetCases: Readonly<Record<string, SnippetCase>> = {
  cloud: {
    server: `server_tokens off; proxy_hide_header X-Upstream;
      rewrite ^/.well-known/finger /index.php/finger last;
      rewrite ^/.well-known/meta /public.php?service=meta last;
      rewrite ^/old/(.*) /$1;
      location = /dav { return 301 $scheme://$host/remote/dav; }
      location = /robots.txt { allow all; access_log off; }
      location ~ ^/(?:config|data)/ { deny all; } # a comment; with { syntax`,
    rows: [
      ['/files?a=b', '/files?a=b', { clientGets: { 'x-upstream': undefined } }],
      ['/.well-known/finger?who=a%40b', '/index.php/finger?who=a%40b'],
      ['/.well-known/meta', '/public.php?service=meta'],
      ['/.well-known/meta?a', '/public.php?service=meta&a'],
      ['/dav', '301 http://cloud/remote/dav', { method: 'PROPFIND' }],
      ['/dav/x', '/dav/x'],
      ['/old/a%20b', '/a%20b'],
      ['/database', '/database'],
      ...['/data/x', '//%64ata/x', '/old/data/x'].map((path): Row => [path, '403']),
    ],
    own: [
      ['/robots.txt', '/robots.txt'],
      ['/data;a/x', '403'],
      ['/x/../data/x', '400'],
    ],
  },
  order: {
    server: String.raw`location /a { return 200 short; } location /a/b { return 200 long; } location ^~ /a/c { return 200 final; }
      location ~* \.PNG$ { return 200 first; } location ~ "/(\w{2})\.(png|gif)$" { return 200 "$2 of $1"; }
      location =/a/x.png { default_type application/json; return 200 '["it\'s",\n"100%"]'; }
      location /hidden { internal; } location /empty {}`,
    rows: [
      ['/ax', '200 short'],
      ['/a/b/x', '200 long'],
      ['/a/b/xy.png', '200 first'],
      ['/a/b/xy.gif', '200 gif of xy'],
      ['/a/c/xy.png', '200 final'],
      ['/a/x.png', '200 ["it\'s",\n"100%"]', { clientGets: { 'content-type': 'application/json' } }],
      ['/hidden/x', '404'],
      ['/empty', '404'],
    ],
  },
  ranges: {
    server: 'deny 10.9.0.9; allow 10.9.0.8/30; deny all; location /one { allow 10.9.0.7; deny all; }',
    rows: [
      ['/', '403'],
      ['/', '/', inside],
      ['/', '403', { localAddress: '10.9.0.9' }],
      ['/one', '403', inside],
    ],
    own: [['/one', '/one', { localAddress: '10.9.0.7' }]],
  },
  nested: {
    server: 'deny all; location /server { deny all; }',
    configuration:
      'allow all; rewrite ^/server /x last; rewrite ^/v1(/.*) $1 break; location ~* /v1/admin { deny all; }',
    rows: [
      ['/v1/x', '/x'],
      ['/v1/Admin', '403'],
      ['/server', '403'],
    ],
  },
  headers: {
    server: 'add_header X-Server 1; more_set_headers "X-All: $request_method";',
    configuration: `proxy_set_header X-Late $late; set $late "$arg_a-$cookie_c";
      proxy_set_header X-Copy $http_x_from; proxy_set_header Accept "";
      add_header X-Ok "a; 'b'"; add_header X-Always 1 always; more_clear_headers X-Upstream;
      if ($request_method = OPTIONS) { add_header X-Origin $http_origin; return 204; }
      if ($arg_fail) { return 418; }`,
    rows: [
      [
        '/?a=1',
        '/?a=1',
        {
          headers: { cookie: 'b=0; c=2', 'x-copy': 'forged', accept: 'x' },
          backendGets: { 'x-late': '1-2', 'x-copy': undefined, accept: undefined },
          clientGets: { 'x-ok': "a; 'b'", 'x-all': 'GET', 'x-server': undefined, 'x-upstream': undefined },
        },
      ],
      ['/?fail=0', '/?fail=0', { headers: { 'x-from': 'a, b' }, backendGets: { 'x-copy': 'a, b' } }],
      ['/?fail=1', '418', { clientGets: { 'x-ok': undefined, 'x-always': '1', 'x-all': 'GET' } }],
      ['/', '204', { method: 'OPTIONS', headers: { origin: 'o' }, clientGets: { 'x-origin': 'o', 'x-ok': undefined } }],
    ],
  },
  conditions: {
    server: `set $score ""; if ($http_user_agent ~* "(bot|spider)" ) { set $score A; }
      if ( $http_x_key != 'a b' ) { set $score "\${score}B"; } if ($score = AB) { return 403; }
      if ($host != conditions) { return 421; } if ($request_uri ~ ^/go/(.+)) { return https://other/$1; }
      if ($http_x_slow ~ "^(a+)+b|c$") { return 403; }`,
    rows: [
      ['/', '/', { headers: { host: 'Conditions:80' } }],
      ['/', '403', { headers: { 'user-agent': 'A Bot' } }],
      ['/', '/', { headers: { 'user-agent': 'A Bot', 'x-key': 'a b' } }],
      ['/go/x?y', '302 https://other/x?y'],
    ],
    own: [['/', '400', { headers: { 'x-slow': `${'a'.repeat(40)}c` } }]],
  },
  rewrites: {
    server: 'location /secret { return 403; } location /alias { rewrite ^/alias(.*) $1 last; }',
    configuration: `rewrite ^(/app)$ $1/ redirect; rewrite ^/moved https://other$request_uri? permanent;
      rewrite ^/drop /kept? break; rewrite ^/again(/.*) $1 last; rewrite ^/loop /loop last;
      rewrite ^/1 /2; rewrite ^/2 /3 break; rewrite ^/3 /4 break; rewrite ^/by /$http_x_to break;`,
    rows: [
      ['/app?a', '302 /app/?a'],
      ['/moved/x?a', '301 https://other/moved/x?a'],
      ['/drop?a', '/kept'],
      ['/1', '/3'],
      ['/again/3', '/4'],
      ['/alias/x', '/x'],
      ['/again/secret', '403'],
      ['/alias/secret', '403'],
      ['/loop', '500'],
    ],
    own: ['a b', '%2e%2e/x'].map((to): Row => ['/by', '400', { headers: { 'x-to': to } }]),
  },
};
