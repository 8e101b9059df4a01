// Needed by @peculiar/x509's dependency injection before it is loaded.
import 'reflect-metadata';
import { webcrypto } from 'node:crypto';
import * as x509 from '@peculiar/x509';

// Node's WebCrypto is the standard one; its types differ from the DOM's only in name.
x509.cryptoProvider.set('default', webcrypto as never);

export { x509 };
