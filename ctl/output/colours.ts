import { controlSequence } from './terminal.ts';

const codes = { red: 31, green: 32, yellow: 33, blue: 34, magenta: 35, cyan: 36 } as const;
export type Colour = keyof typeof codes;
export const colourNames = Object.keys(codes) as readonly Colour[];

/** Colours are for people at a terminal who have not asked for none (https://no-color.org). */
export const coloured = (stream: { readonly isTTY?: boolean }): boolean =>
  stream.isTTY === true && (process.env['NO_COLOR'] ?? '') === '';

export const paint = (colour: Colour, text: string): string =>
  controlSequence(`\x1b[${codes[colour]}m`) + text + controlSequence('\x1b[0m');
