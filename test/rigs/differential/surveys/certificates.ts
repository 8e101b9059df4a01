import {
  certificate,
  clientCertificate,
  newCa,
  servingCertificate,
  type TestingPair,
} from '../../../../daemon/api/testing/certificates.ts';
import { type Survey, whoIs, writeFile } from './survey.ts';

const ca = 'basicConstraints=critical,CA:TRUE';

/** A user's certificate below one authority for each list of extensions, with those sent along. */
function below(root: TestingPair, ...cas: string[][]): TestingPair {
  const chain = [root];
  for (const [depth, extensions] of cas.entries()) chain.push(certificate(`/CN=${depth}`, extensions, chain.at(-1)));
  const { cert, key } = certificate('/O=g/CN=u', ['subjectAltName=DNS:a.example.com'], chain.at(-1));
  return {
    key,
    cert:
      cert +
      chain
        .slice(1)
        .reverse()
        .map((each) => each.cert)
        .join(''),
  };
}

/** Who clients are taken for by their certificates, and by what a front proxy says. */
export const certificates: Survey = async (directory) => {
  const [authority, proxies] = [newCa('clients'), newCa('proxies')];
  const named = (subject: string, ...extensions: string[]) => certificate(subject, extensions, authority);
  const shown: Readonly<Record<string, TestingPair>> = {
    plain: named('/O=a/O=b/CN=u'),
    'beyond ASCII': named('/O=grüppe, "x"/CN=üser\\+1'),
    'without a name': named('/O=a'),
    'with two names': named('/CN=first/CN=last'),
    'with a uid': named('/CN=u/kubernetesUid=17'),
    'with two uids': named('/CN=u/kubernetesUid=17/kubernetesUid=18'),
    'of the anonymous': named('/CN=system:anonymous'),
    'of the unauthenticated': named('/O=system:unauthenticated/CN=u'),
    'for servers': named('/CN=u', 'extendedKeyUsage=serverAuth'),
    'for anything': named('/CN=u', 'extendedKeyUsage=anyExtendedKeyUsage'),
    'with a critical extension that nobody knows': named('/CN=u', '1.2.3.4=critical,ASN1:NULL'),
    'of another authority': clientCertificate(newCa('clients'), 'u'),
    'of the authority itself': authority,
    'below an authority': below(authority, [ca]),
    'below two': below(authority, [`${ca},pathlen:1`], [ca]),
    'below one too many': below(authority, [`${ca},pathlen:0`], [ca]),
    'below a user': below(authority, []),
    'below an authority that may not sign': below(authority, [ca, 'keyUsage=digitalSignature']),
    'below an authority for servers': below(authority, [ca, 'extendedKeyUsage=serverAuth']),
    'within the names of its authority': below(authority, [ca, 'nameConstraints=critical,permitted;DNS:example.com']),
    'beyond the names of its authority': below(authority, [ca, 'nameConstraints=critical,permitted;DNS:example.org']),
  };
  const proxy = clientCertificate(proxies, 'front-proxy-client');
  const speakers = { proxy, 'another name': clientCertificate(proxies, 'other'), user: shown['plain']!, nobody: null };
  const said = {
    'x-remote-user': 'ann',
    'x-remote-uid': '7',
    'x-remote-group': ['a', '', 'b,c'],
    'x-remote-extra-Example.com%2FTeam': ['blue', 'red'],
  };
  const tls = {
    ...servingCertificate(authority, 'IP:127.0.0.1'),
    clientCa: authority.cert,
    requestHeaderCa: proxies.cert,
  };
  return {
    authority,
    settings: { tls },
    flags: {
      'requestheader-client-ca-file': writeFile(directory, 'proxies.crt', proxies.cert),
      'requestheader-allowed-names': 'front-proxy-client',
      'requestheader-username-headers': 'X-Remote-User',
      'requestheader-uid-headers': 'X-Remote-Uid',
      'requestheader-group-headers': 'X-Remote-Group',
      'requestheader-extra-headers-prefix': 'X-Remote-Extra-',
    },
    async visit({ client, admin, see }) {
      for (const [title, pair] of Object.entries(shown)) see(title, await whoIs(client(pair)));
      for (const [title, pair] of Object.entries(speakers)) see(`headers of ${title}`, await whoIs(client(pair), said));
      see('a proxy that says nothing', await whoIs(client(proxy)));
      see('a certificate and a bad token', await whoIs(client(shown['plain']!), { authorization: 'Bearer bad' }));
      for (const user of [
        'system:serviceaccount:a:b',
        'system:serviceaccount:A:b',
        'system:serviceaccount::',
        'system:node:n',
      ])
        see(`impersonating ${user}`, await whoIs(admin, { 'impersonate-user': user, 'impersonate-extra-A%2FB': 'c' }));
    },
  };
};
