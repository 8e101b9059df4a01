import { errorCode, Http2Error, largestWindow, maxFrameBytes } from './frames.ts';

/** RFC 9113, 6.5.2, in the order of their numbers, which begin with 1. */
const names = [
  'headerTableSize',
  'enablePush',
  'maxConcurrentStreams',
  'initialWindowSize',
  'maxFrameSize',
  'maxHeaderListSize',
] as const;

export type Settings = Partial<Record<(typeof names)[number], number>>;

const ranges: Partial<Record<keyof Settings, readonly [least: number, most: number, code: number]>> = {
  enablePush: [0, 1, errorCode.protocol],
  initialWindowSize: [0, largestWindow, errorCode.flowControl],
  maxFrameSize: [maxFrameBytes, 2 ** 24 - 1, errorCode.protocol],
};

const settingBytes = 6;

export function encodeSettings(settings: Settings): Buffer {
  const given = names.filter((name) => settings[name] !== undefined);
  const payload = Buffer.alloc(given.length * settingBytes);
  for (const [position, name] of given.entries()) {
    payload.writeUInt16BE(names.indexOf(name) + 1, position * settingBytes);
    payload.writeUInt32BE(settings[name]!, position * settingBytes + 2);
  }
  return payload;
}

/** Throws Http2Error. Those that are not known are left out. */
export function decodeSettings(payload: Buffer): Settings {
  const settings: Settings = {};
  for (let at = 0; at < payload.length; at += settingBytes) {
    const name = names[payload.readUInt16BE(at) - 1];
    if (name === undefined) continue;
    const value = payload.readUInt32BE(at + 2);
    const range = ranges[name];
    if (range !== undefined && (value < range[0] || value > range[1])) {
      throw new Http2Error(range[2], `${name} may not be ${value}`);
    }
    settings[name] = value;
  }
  return settings;
}
