// A bundle of its own, loaded for the first order: V8 keeps all of balsad's bundle in memory, used or not.
export { default } from 'acme-client';
