import type { Repository } from '../../config/backup-config.ts';
import { isDirectory } from '../errors.ts';
import { directoryStorage } from './directory.ts';
import { restStorage } from './rest.ts';
import { hasLongTermKey, s3Storage } from './s3.ts';
import { sftpStorage } from './sftp.ts';
import type { Storage } from './storage.ts';

interface Backend {
  serves(repository: Repository): boolean;
  open(repository: Repository, spoolDirectory: string): Storage;
}

const backends: readonly Backend[] = [
  { serves: isDirectory, open: ({ location }) => directoryStorage(location.replace(/^local:/, '')) },
  {
    serves: ({ location, env }) => /^rest:https?:/.test(location) && env['RESTIC_TLS_CLIENT_CERT'] === undefined,
    open: restStorage,
  },
  { serves: (repository) => repository.location.startsWith('s3:') && hasLongTermKey(repository), open: s3Storage },
  { serves: ({ location }) => location.startsWith('sftp:'), open: sftpStorage },
];

/** Undefined for the kinds of storage that only restic itself can reach. */
export const backendOf = (repository: Repository): Backend | undefined =>
  backends.find((backend) => backend.serves(repository));
