import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { type Config, kebab } from '../config/options.ts';
import { ConfigError } from '../config/parse.ts';
import { errorMessage } from '../lib/errors.ts';
import type { ClientTls } from '../store/external/connection.ts';
import { live } from '../transport/tls/live.ts';

const fileOptions = ['etcdCafile', 'etcdCertfile', 'etcdKeyfile'] as const;
type FileOption = (typeof fileOptions)[number];
type Options = Pick<Config, 'storeEndpoints' | FileOption>;

function parseEndpoint(text: string): string {
  const [, scheme, host, port = '2379'] = /^(https?):\/\/([\w.-]+|\[[\da-f:.]+\])(?::(\d+))?\/?$/i.exec(text) ?? [];
  const url = `${scheme?.toLowerCase()}://${host}:${port}`;
  if (host !== undefined && URL.canParse(url)) return url;
  // A password in the URL stays out of the log.
  const shown = JSON.stringify(text.replace(/\/\/.*@/, '//...@'));
  throw new ConfigError(`--store-endpoints: ${shown} is not a URL such as https://10.0.0.5:2379`);
}

/** Returns the file's text, after `parse` has accepted it. */
function readPem(options: Options, name: FileOption, parse: (pem: string) => unknown): string | undefined {
  if (options[name] === '') return undefined;
  try {
    const pem = readFileSync(options[name], 'utf8');
    parse(pem);
    return pem;
  } catch (error) {
    throw new ConfigError(`--${kebab(name)}: cannot read ${options[name]} as PEM: ${errorMessage(error)}`);
  }
}

/** How a server reaches etcd; undefined with the embedded store. The files are read again for each connection. Throws ConfigError. */
export function etcdClientOptions(options: Options): { endpoints: string[]; tls: ClientTls | undefined } | undefined {
  const endpoints = options.storeEndpoints.map(parseEndpoint);
  const secure = endpoints.filter((url) => url.startsWith('https:'));
  if (secure.length > 0 && secure.length < endpoints.length)
    throw new ConfigError('--store-endpoints: either all begin with https://, or none does');
  if (secure.length === 0) {
    const given = fileOptions.find((name) => options[name] !== '');
    if (given !== undefined) throw new ConfigError(`--${kebab(given)} needs --store-endpoints with https:// URLs`);
    return endpoints.length === 0 ? undefined : { endpoints, tls: undefined };
  }
  const tls = live<Record<keyof ClientTls, string | undefined>>({
    ca: () => readPem(options, 'etcdCafile', (pem) => new X509Certificate(pem)),
    cert: () => readPem(options, 'etcdCertfile', (pem) => new X509Certificate(pem)),
    key: () => readPem(options, 'etcdKeyfile', createPrivateKey),
  });
  // The copy reads all three files.
  const { cert, key } = { ...tls };
  if ((cert === undefined) !== (key === undefined))
    throw new ConfigError('--etcd-certfile and --etcd-keyfile: give both, or neither');
  if (cert !== undefined && key !== undefined && !new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)))
    throw new ConfigError(`--etcd-keyfile: ${options.etcdKeyfile} is not the key of ${options.etcdCertfile}`);
  return { endpoints, tls };
}
