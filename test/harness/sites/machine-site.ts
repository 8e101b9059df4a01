import { chmodSync } from 'node:fs';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import type { Scope } from '../../bench/common/clean-up.ts';
import { bootSystemdHost, type HostOptions, type SystemdHost } from '../machines/systemd-host.ts';
import { type Namespace, Switch } from '../namespace.ts';

/** A switch for machines with their own operating system, and a directory that they can read. */
export class MachineSite {
  readonly wires: Switch;
  readonly share: string;
  protected readonly scope: Scope;

  /** `prefix`: the first three octets of the addresses. */
  constructor(scope: Scope, prefix: string) {
    this.scope = scope;
    this.share = temporaryDirectory(scope);
    chmodSync(this.share, 0o755);
    this.wires = new Switch(`balsa-sw-${prefix}-${process.pid}`, prefix);
    scope.teardown(() => this.wires.destroy());
  }

  /** Returns a network namespace on the switch, as for a client. */
  plug(name: string): Namespace {
    const namespace = this.wires.plug(`balsa-${name}-${process.pid}`);
    this.scope.teardown(() => namespace.destroy());
    return namespace;
  }

  /** Boots a release of Debian on this machine's kernel. It has the share at /mnt. */
  async boot(suite: string, name: string, options?: HostOptions): Promise<SystemdHost> {
    const host = await bootSystemdHost(suite, name, this.wires, this.share, options);
    this.scope.teardown(() => host.destroy());
    return host;
  }
}
