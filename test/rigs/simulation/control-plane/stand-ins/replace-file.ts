import { replaceFile } from '../../../../../daemon/lib/replace-file.ts';

export * from '../../../../../daemon/lib/replace-file.ts';

export const replaceFileAsync = async (...[path, content, mode, options]: Parameters<typeof replaceFile>) =>
  replaceFile(path, content, mode, { ...options, sync: 'none' });
