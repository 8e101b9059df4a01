/**
 * Client certificates. Each CA has a socket of its own, which a connection reaches by its server name. A route checks that socket, so
 * neither another Host header nor a resumed session gets a client past it.
 */
import { digest, format, pemFile, word } from './encoding.ts';
import type { ClientAuth } from './routing.ts';

/** Equal for routes that can share a connection. */
export const handshakeId = ({ ca, crl, mode }: ClientAuth): string => digest(`${ca} ${crl} ${mode === 'handshake'}`);

export function verifyOptions({ ca, crl, mode }: ClientAuth, files: Map<string, string>): string {
  const verify = mode === 'handshake' ? 'required' : 'optional ca-ignore-err all crt-ignore-err all';
  return `ca-file ${pemFile(ca, files)}${crl ? ` crl-file ${pemFile(crl, files)}` : ''} verify ${verify}`;
}

const presented = '{ ssl_c_used }';
const invalid = `${presented} !{ ssl_c_verify 0 }`;
const subjectName = 'ssl_c_s_dn(,0,rfc2253)';
const escapedPem = word(
  String.raw`-----BEGIN%%20CERTIFICATE-----%%0A%[ssl_c_der,base64,regsub('(.{1,64})','\1!',g),url_enc,regsub(%21,%0A,g)]-----END%%20CERTIFICATE-----%%0A`,
);

/** The headers are those of ingress-nginx. */
export function clientAuthRules(auth: ClientAuth, answer: (status: number) => string): string[] {
  const { mode, subject, errorPage, passCertificate } = auth;
  const refuse = errorPage ? `http-request redirect location ${format([errorPage])} code 302` : answer(400);
  const set = (name: string, value: string): string => `http-request set-header ssl-client-${name} ${value}`;
  return [
    `${answer(421)} if { ssl_fc } !{ so_name -m end .${handshakeId(auth)} }`,
    ...(mode === 'handshake' || mode === 'required' ? [`${refuse} unless ${presented}`] : []),
    ...(mode === 'unverified' ? [] : [`${refuse} if ${invalid}`]),
    ...(subject ? [`${answer(403)} unless { ${subjectName} -m reg ${word(subject.source)} }`] : []),
    'http-request del-header ^ssl[-_]client[-_] -m reg',
    set('verify', '%[ssl_c_used,iif(SUCCESS,NONE)]'),
    `${set('verify', 'FAILED:%[ssl_c_verify]')} if ${invalid}`,
    `${set('subject-dn', `%[${subjectName}]`)} if ${presented}`,
    `${set('issuer-dn', '%[ssl_c_i_dn(,0,rfc2253)]')} if ${presented}`,
    ...(passCertificate ? [`${set('cert', escapedPem)} if ${presented}`] : []),
  ];
}
