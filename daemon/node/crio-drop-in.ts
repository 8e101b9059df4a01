import type { Config } from '../config/config.ts';
import { isDisabled } from '../config/parts.ts';
import { cgroupHost } from '../kubelet/runtime/containerd/config.ts';
import { renderCrioDropIn } from '../kubelet/runtime/crio/crio-config.ts';
import { isInstalled } from '../lib/program-path.ts';
import { cniDirectoriesOf } from './agent.ts';

/** Returns what `balsad crio-config` prints: the drop-in for a node with these options, on this host. */
export const crioDropInFor = (config: Config): string =>
  renderCrioDropIn({
    ...cniDirectoriesOf(config, isDisabled(config, 'network')),
    systemdCgroup: cgroupHost(config.cgroupDriver === 'auto' ? undefined : config.cgroupDriver).systemd,
    hasSkopeo: isInstalled('skopeo'),
  });
