import { humanDuration } from '../daemon/apimachinery/duration.ts';

export const formatCpu = (milli: number): string =>
  milli < 1000 ? `${Math.round(milli)}m` : `${Number((milli / 1000).toFixed(1))} core${milli < 1050 ? '' : 's'}`;

export const formatMemory = (bytes: number): string =>
  bytes < 2 ** 20
    ? `${Math.round(bytes / 2 ** 10)} KiB`
    : bytes < 2 ** 30
      ? `${Math.round(bytes / 2 ** 20)} MiB`
      : `${Number((bytes / 2 ** 30).toFixed(1))} GiB`;

export const percentOf = (part: number, whole: number): string =>
  whole > 0 ? `${Math.round((part / whole) * 100)}%` : '';

export const formatAge = (time: number): string => humanDuration(Math.max(0, Date.now() - time));

export const counted = (count: number, word: string): string =>
  `${count.toLocaleString('en')} ${word}${count === 1 ? '' : 's'}`;
