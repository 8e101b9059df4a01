import { createLogger } from '../../lib/logger.ts';
import { ImageGarbageCollector } from '../images/image-garbage-collection.ts';
import { settingsOf } from './settings.ts';

type Options = ConstructorParameters<typeof ImageGarbageCollector>[0];

/** By default the disk is full, and no image is pinned or too young to go. */
export const imageCollector = (runtime: Options['runtime'], more: Partial<Options> = {}): ImageGarbageCollector =>
  new ImageGarbageCollector({
    runtime,
    usage: async () => ({ capacity: 1_000_000, available: 0 }),
    pinned: [],
    policy: settingsOf('--minimum-image-ttl-duration=0s').imageGc,
    logger: createLogger('test', 'silent'),
    ...more,
  });
