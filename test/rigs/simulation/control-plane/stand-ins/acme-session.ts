// A CA that has validated every host already, and takes a seeded time for each answer.
import { execFileSync } from 'node:child_process';
import type { SessionOptions } from '../../../../../daemon/acme/acme-session.ts';
import { sleep } from '../virtual-time.ts';

const orderAt = (url: string) => ({
  url,
  status: 'ready',
  identifiers: url.split(',').map((value) => ({ type: 'dns', value })),
});

/**
 * openssl dates a certificate by the real clock, and an event names its expiry. Each certificate gets one more day, so that whether two
 * events are merged does not depend on the machine's speed.
 */
let validDays = 90;

function sign(hosts: string, key: string): string {
  const names = `subjectAltName=${hosts.split(',').map((host) => `DNS:${host}`)}`;
  const script = 'echo "$1" | openssl req -x509 -key /dev/stdin -subj /CN=site -days "$3" -addext "$2"';
  return execFileSync('sh', ['-c', script, 'sh', key, names, `${validDays++}`], { encoding: 'utf8' });
}

export async function openSession({ signal }: SessionOptions) {
  async function answer<T>(value: T): Promise<T> {
    await sleep(Math.random() * 3000, signal);
    signal.throwIfAborted();
    return value;
  }
  await answer(undefined);
  return {
    createOrder: (hosts) => answer(orderAt(hosts.join())),
    getOrder: (url) => answer(orderAt(url)),
    finalizeOrder: (order, key) => answer({ ...order, status: 'valid', key }),
    getCertificate: ({ url, key }) => answer(sign(url, key)),
  };
}
