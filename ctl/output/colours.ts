import { styleText } from 'node:util';
import { controlSequence } from './terminal.ts';

export const colourNames = ['red', 'green', 'yellow', 'blue', 'magenta', 'cyan'] as const;
export type Colour = (typeof colourNames)[number];

/** Colours are for people at a terminal who have not asked for none (https://no-color.org). */
export const coloured = (stream: { readonly isTTY?: boolean }): boolean =>
  stream.isTTY === true && (process.env['NO_COLOR'] ?? '') === '';

/** The inner marks end the outer ones around the text, so that its control characters are still escaped. */
export const paint = (colour: Colour, text: string): string =>
  controlSequence(styleText(colour, controlSequence(text), { validateStream: false }));
