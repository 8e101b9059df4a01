export interface PemBlock {
  /** Such as `CERTIFICATE`. */
  readonly type: string;
  readonly hasHeaders: boolean;
  readonly der: Buffer;
}

function blockOf(type: string, lines: readonly string[]): PemBlock[] {
  const bodyAt = lines.findIndex((line) => !line.includes(':'));
  const headerCount = bodyAt < 0 ? lines.length : bodyAt;
  const base64 = lines.slice(headerCount).join('').replace(/[ \t]/g, '');
  if (base64.length % 4 !== 0 || !/^[A-Za-z0-9+/]*={0,2}$/.test(base64)) return [];
  return [{ type, hasHeaders: headerCount > 0, der: Buffer.from(base64, 'base64') }];
}

/** The blocks of a PEM text in an API object. As in Go, malformed blocks and the text between blocks are skipped. */
export function pemBlocks(text: string): PemBlock[] {
  const blocks: PemBlock[] = [];
  let open: { readonly type: string; readonly lines: string[] } | undefined;
  for (const line of text.split('\n').map((each) => each.trimEnd())) {
    if (line.startsWith('-----BEGIN ') && line.endsWith('-----')) {
      open = { type: line.slice('-----BEGIN '.length, -'-----'.length), lines: [] };
    } else if (line.startsWith('-----END ')) {
      if (open !== undefined && line === `-----END ${open.type}-----`) blocks.push(...blockOf(open.type, open.lines));
      open = undefined;
    } else open?.lines.push(line);
  }
  return blocks;
}

const certificatePem = (der: Buffer): string =>
  `-----BEGIN CERTIFICATE-----\n${der.toString('base64').replace(/.{1,64}/g, '$&\n')}-----END CERTIFICATE-----\n`;

/** Each certificate of a PEM text, encoded anew, so that it has nothing that validation has skipped. */
export const certificatePems = (text: string): string[] =>
  pemBlocks(text).flatMap(({ type, der }) => (type === 'CERTIFICATE' ? certificatePem(der) : []));
