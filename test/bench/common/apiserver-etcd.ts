import { join } from 'node:path';
import { unpackPackages } from '../../../scripts/lib/debian.ts';

/**
 * Returns the path of the etcd that kube-apiserver is measured on: Debian 13's 3.5. With Debian 12's 3.4.23, which lacks reliable
 * watch progress requests, kube-apiserver would read every consistent list from etcd instead of its cache.
 */
export function apiserverEtcd(): string {
  return join(unpackPackages({ suite: 'trixie', packages: ['etcd-server'] }), 'usr/bin/etcd');
}
