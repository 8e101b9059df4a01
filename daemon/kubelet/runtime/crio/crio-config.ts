import { pauseImage } from '../../images/local-images.ts';

export interface CrioConfig {
  readonly cniConfDir: string;
  readonly cniBinDir: string;
  readonly systemdCgroup: boolean;
  /** Without skopeo, balsad cannot give CRI-O its pause image. */
  readonly hasSkopeo: boolean;
}

/** A JSON string is also a TOML string. */
const text = (value: string): string => JSON.stringify(value);

const ownPauseImage = `[crio.image]
pause_image = ${text(pauseImage)}
pause_command = "/pause"`;

/** Returns the drop-in that makes CRI-O the runtime of a node. */
export function renderCrioDropIn({ cniConfDir, cniBinDir, systemdCgroup, hasSkopeo }: CrioConfig): string {
  return `# For /etc/crio/crio.conf.d/20-balsa.conf, from balsad crio-config.
[crio.network]
network_dir = ${text(cniConfDir)}
plugin_dirs = [${text(cniBinDir)}]

[crio.runtime]
cgroup_manager = ${text(systemdCgroup ? 'systemd' : 'cgroupfs')}

${hasSkopeo ? ownPauseImage : '# skopeo is not installed, so CRI-O pulls its own pause image.'}
`;
}
