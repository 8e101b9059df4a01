import { isOlder } from '../../../../lib/is-older.ts';
import { isInstalled, programDirectories } from '../../../../lib/program-path.ts';
import { runProgram } from '../../../../lib/run-program.ts';
import { ResticError } from '../errors.ts';

/** The first release that can do each. Debian 12 has 1.60. */
const since = {
  anything: '1.60',
  /** Earlier releases set an ACL on each upload, which an access key for restic may not be allowed to do. */
  s3WithoutAcl: '1.61',
  /** Takes Azure's endpoint as a URL, and finds a service principal or a managed identity as restic does. */
  azureIdentity: '1.61',
  azureCli: '1.69',
} as const;

type Feature = keyof typeof since;

export interface Rclone {
  can(feature: Feature): boolean;
}

export const rcloneNeeded = (feature: Feature): ResticError =>
  new ResticError(
    'NotInstalled',
    `this storage needs rclone: install rclone ${since[feature]} or newer on every server, or use Balsa's archive`,
  );

/** The rclone on the PATH, if there is one. */
export async function findRclone(signal?: AbortSignal): Promise<Rclone | undefined> {
  if (!isInstalled('rclone')) return undefined;

  const env = { PATH: programDirectories().join(':'), RCLONE_CONFIG: '/dev/null' };
  const { stdout } = await runProgram('rclone', ['version'], { env, signal });
  const [, version = '0'] = /^rclone v?(\d+\.\d+)/.exec(stdout) ?? [];
  return { can: (feature) => !isOlder(version, since[feature]) };
}

export async function requireRclone(signal?: AbortSignal): Promise<Rclone> {
  const rclone = await findRclone(signal);
  if (!rclone?.can('anything')) throw rcloneNeeded('anything');
  return rclone;
}
