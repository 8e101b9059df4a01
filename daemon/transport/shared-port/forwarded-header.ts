// A server that forwards a connection sends the client's address ahead of the ClientHello. Anybody could send such a
// header, so it is signed. The signature covers the ClientHello, whose handshake only that client can finish.
import { createHmac, timingSafeEqual } from 'node:crypto';

/** No TLS record starts like this. */
const magic = Buffer.from('BALSAFW1');
const addressBytes = 56;
const signatureBytes = 32;

export const forwardedHeaderBytes: number = magic.length + addressBytes + signatureBytes;

/** The reply to a valid header, ahead of the handshake. */
export const headerAccepted: Buffer = Buffer.from('+');

export const startsWithForwardedHeader = (bytes: Buffer): boolean => bytes[0] === magic[0];

export function forwardedHeader(clientAddress: string, clientHello: Buffer, secret: string): Buffer {
  const fields = Buffer.concat([magic, Buffer.from(clientAddress.padEnd(addressBytes), 'latin1')]);
  const signature = createHmac('sha256', secret).update(fields).update(clientHello).digest();
  return Buffer.concat([fields, signature]);
}

/** Returns the client's address, or undefined if the header was not made with this secret for this ClientHello. */
export function verifiedClientIn(header: Buffer, clientHello: Buffer, secret: string): string | undefined {
  const address = header.toString('latin1', magic.length, magic.length + addressBytes).trimEnd();
  return timingSafeEqual(header, forwardedHeader(address, clientHello, secret)) ? address : undefined;
}
