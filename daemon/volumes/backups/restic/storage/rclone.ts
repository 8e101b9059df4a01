// A repository in object storage, which rclone reaches. rclone gets its configuration in its environment.
import { posix } from 'node:path';
import type { Repository } from '../../../../config/backup-config.ts';
import { KeyedMutex } from '../../../../lib/mutex.ts';
import { ProgramError, runProgram } from '../../../../lib/run-program.ts';
import type { Access } from '../access.ts';
import type { Remote } from './rclone-remotes.ts';
import { RcloneServer, rcloneScript } from './rclone-server.ts';
import { restProtocolStorage } from './rest-protocol.ts';
import { layoutPathOf, type Storage, type StorageContext, transferTimeoutMs } from './storage.ts';

/** The storage checks the checksum. rclone would compare it with the ETag, which differs in an encrypted bucket. */
const copyArgs = ['copyto', '--copy-links', '--no-check-dest', '--ignore-checksum', '--retries=1', '--quiet'];
/** Each upload is a process, so a repository has few at a time. Small files have their own turn, as a lock must not wait. */
const maxPackUploads = 3;

/** Configures the remote `storage:`. */
export function environmentOf({ env }: Repository, { options }: Remote, access: Access): Record<string, string> {
  // restic ignores these variables for this storage, and rclone needs no password.
  const isWithheld = /^(RCLONE|RESTIC|AWS)_/;
  const variables = [
    ...Object.entries(access.env).filter(([name]) => !isWithheld.test(name)),
    ...Object.entries(options).map(([name, value]) => [`RCLONE_CONFIG_STORAGE_${name.toUpperCase()}`, value]),
    ...Object.entries({
      RCLONE_CONFIG: '/dev/null',
      RCLONE_CA_CERT: access.caFile ?? env['RESTIC_CACERT'],
      RCLONE_CLIENT_CERT: env['RESTIC_TLS_CLIENT_CERT'],
      RCLONE_CLIENT_KEY: env['RESTIC_TLS_CLIENT_CERT'],
      // The agent's restic retries too.
      RCLONE_LOW_LEVEL_RETRIES: '2',
      RCLONE_BUFFER_SIZE: '0',
    }),
  ];
  return Object.fromEntries(variables.filter(([, value]) => value).map(([name, value]) => [name, String(value)]));
}

export function rcloneStorage(repository: Repository, remote: Remote, context: StorageContext): Storage {
  const env = environmentOf(repository, remote, context.access);
  const root = `storage:${remote.path}`;

  let server: RcloneServer | undefined;
  context.signal.addEventListener('abort', () => server?.stop());
  const served = restProtocolStorage((path, request) => {
    context.signal.throwIfAborted();
    if (server === undefined) {
      server = new RcloneServer(root, env);
      void server.ended.then(() => {
        server = undefined;
      });
    }
    return server.send(path, request);
  });
  if (remote.verifiesStreams) return served;

  const turns = new KeyedMutex();
  let packs = 0;
  return {
    ...served,
    // `serve restic` uploads without an MD5. The storage could not verify the file, and Object Lock would refuse it.
    async write(path, upload, signal) {
      const turn = path.startsWith('data/') ? `pack ${packs++ % maxPackUploads}` : 'small';
      const args = ['-c', rcloneScript, 'sh', ...copyArgs, upload.path, posix.join(root, layoutPathOf(path))];
      const options = { env, signal, timeoutMs: transferTimeoutMs, isTethered: true };
      try {
        await turns.run(turn, () => runProgram('/bin/sh', args, options));
      } catch (error) {
        if (!(error instanceof ProgramError)) throw error;
        throw new Error(`rclone: ${error.stderr.trim() || error.reason}`);
      }
    },
  };
}
