import { readFileSync } from 'node:fs';

export interface Asset {
  readonly type: string;
  readonly body: string | Buffer;
}

const icon = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32"><rect width="32" height="32" rx="8" fill="#0f766e"/>
<path d="M17 5v14H8zM19 9l6 10h-6zM7 22h18M10 26h12" fill="#fff" stroke="#fff" stroke-width="1.6" stroke-linecap="round" stroke-linejoin="round"/></svg>`;

/** The page's files by their URL path. The build puts the script and the styles beside balsactl's bundle. */
export function readAssets(directory: URL = new URL('.', import.meta.url)): ReadonlyMap<string, Asset> {
  const read = (name: string): Buffer => readFileSync(new URL(name, directory));
  return new Map([
    ['/page.js', { type: 'text/javascript; charset=utf-8', body: read('console-page.js') }],
    ['/page.css', { type: 'text/css; charset=utf-8', body: read('console-page.css') }],
    ['/icon.svg', { type: 'image/svg+xml', body: icon }],
  ]);
}

export const pageHtml = (nonce: string): string => `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Balsa</title>
<link rel="icon" href="/icon.svg">
<link rel="stylesheet" href="/page.css" nonce="${nonce}">
<script type="module" src="/page.js"></script>
<body><div id="root"></div><noscript>The Balsa console needs JavaScript.</noscript></body>
</html>
`;

/** For every response. xterm.js writes style elements, which get the nonce, and style attributes, which can load nothing. */
export const securityHeaders = (nonce: string): Record<string, string> => ({
  'content-security-policy': [
    "default-src 'none'",
    "script-src 'self'",
    `style-src 'self' 'nonce-${nonce}'`,
    "style-src-attr 'unsafe-inline'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ].join('; '),
  'x-frame-options': 'DENY',
  'x-content-type-options': 'nosniff',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'same-origin',
  'cache-control': 'no-store',
});
