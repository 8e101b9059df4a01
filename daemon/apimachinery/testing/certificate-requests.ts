// Builds PKCS#10 requests byte by byte, including ones that no tool would write.

import { generateKeyPairSync, sign } from 'node:crypto';

export function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const header = length < 128 ? [length] : length < 256 ? [129, length] : [130, length >> 8, length & 255];
  return Buffer.concat([Buffer.from([tag, ...header]), content]);
}

export const hex = (text: string): Buffer => Buffer.from(text, 'hex');
export const sequence = (...parts: readonly Buffer[]): Buffer => der(0x30, ...parts);
export const set = (...parts: readonly Buffer[]): Buffer => der(0x31, ...parts);

export const ids = { CN: '550403', O: '55040a', OU: '55040b', uid: '2b0601040183c25302' } as const;
export const stringTags = { utf8: 12, numeric: 18, printable: 19, t61: 20, ia5: 22, universal: 28, bmp: 30 } as const;

export const attribute = (id: string, value: string | Buffer, tag: number = stringTags.utf8): Buffer =>
  sequence(der(6, hex(id)), der(tag, typeof value === 'string' ? Buffer.from(value) : value));

/** The extension subjectAltName. */
export const alternativeNames = (...names: readonly Buffer[]): Buffer =>
  sequence(der(6, hex('551d11')), der(4, sequence(...names)));

const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });

/** An entry of `subject` is an attribute, or a list of them that forms one multi-valued RDN. */
export function requestDer(subject: readonly (Buffer | Buffer[])[], extensions: readonly Buffer[] = []): Buffer {
  const asked =
    extensions.length === 0 ? [] : [sequence(der(6, hex('2a864886f70d01090e')), set(sequence(...extensions)))];
  const name = sequence(...subject.map((entry) => set(...[entry].flat())));
  const info = sequence(hex('020100'), name, publicKey.export({ type: 'spki', format: 'der' }), der(0xa0, ...asked));
  return sequence(info, hex('300a06082a8648ce3d040302'), der(3, hex('00'), sign('sha256', info, privateKey)));
}

export const pemOf = (bytes: Buffer, type = 'CERTIFICATE REQUEST'): string =>
  `-----BEGIN ${type}-----\n${bytes.toString('base64').replace(/.{1,64}/g, '$&\n')}-----END ${type}-----\n`;

/** As `spec.request` holds it. */
export const specRequest = (...parts: Parameters<typeof requestDer>): string => btoa(pemOf(requestDer(...parts)));
