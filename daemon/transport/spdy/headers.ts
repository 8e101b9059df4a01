// The header blocks of SPDY/3. One zlib stream runs through all blocks that one side of a connection sends.
import { constants, inflateSync } from 'node:zlib';

export type SpdyHeaders = Readonly<Record<string, string>>;

/** A session has a few streams, with a few short headers each. */
const maxHeaderBytes = 16 * 1024;

/** An empty stored block: readers hold back what came before until they see it. */
const flushBlock = Buffer.from([0, 0, 0, 0xff, 0xff]);

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

const sized = (text: string): Buffer[] => [uint32(Buffer.byteLength(text)), Buffer.from(text)];

/** The protocol prescribes zlib's dictionary: these words, each after its length, and then the text. */
const dictionaryWords =
  'options,head,post,put,delete,trace,accept,accept-charset,accept-encoding,accept-language,accept-ranges,age,a' +
  'llow,authorization,cache-control,connection,content-base,content-encoding,content-language,content-length,co' +
  'ntent-location,content-md5,content-range,content-type,date,etag,expect,expires,from,host,if-match,if-modifie' +
  'd-since,if-none-match,if-range,if-unmodified-since,last-modified,location,max-forwards,pragma,proxy-authenti' +
  'cate,proxy-authorization,range,referer,retry-after,server,te,trailer,transfer-encoding,upgrade,user-agent,va' +
  'ry,via,warning,www-authenticate,method,get,status,200 OK,version,HTTP/1.1,url,public,set-cookie,keep-alive,o' +
  'rigin';
const dictionaryText =
  '100101201202205206300302303304305306307402405406407408409410411412413414415416417502504505203 Non-Authoritat' +
  'ive Information204 No Content301 Moved Permanently400 Bad Request401 Unauthorized403 Forbidden404 Not Found5' +
  '00 Internal Server Error501 Not Implemented503 Service UnavailableJan Feb Mar Apr May Jun Jul Aug Sept Oct N' +
  'ov Dec 00:00:00 Mon, Tue, Wed, Thu, Fri, Sat, Sun, GMTchunked,text/html,image/png,image/jpg,image/gif,applic' +
  'ation/xml,application/xhtml+xml,text/plain,text/javascript,publicprivatemax-age=gzip,deflate,sdchcharset=utf' +
  '-8charset=iso-8859-1,utf-,*,enq=0.';

/** Writes blocks as stored (uncompressed) deflate blocks, which every reader takes. */
export class HeaderWriter {
  #hasBegun = false;

  write(headers: SpdyHeaders): Buffer {
    const entries = Object.entries(headers);
    const plain = Buffer.concat([uint32(entries.length), ...entries.flat().flatMap(sized)]);
    const stored = Buffer.alloc(5);
    stored.writeUInt16LE(plain.length, 1);
    stored.writeUInt16LE(~plain.length & 0xffff, 3);
    const zlibHeader = Buffer.from(this.#hasBegun ? [] : [0x78, 0x01]);
    this.#hasBegun = true;
    return Buffer.concat([zlibHeader, stored, plain, flushBlock]);
  }
}

/** Reads the blocks of a connection with few streams. Node cannot resume a synchronous inflation, so each starts at the first block. */
export class HeaderReader {
  #blocks = Buffer.alloc(0);
  #readBytes = 0;

  /** Throws if the block is malformed, or the connection has sent too many. */
  read(block: Buffer): Map<string, string> {
    this.#blocks = Buffer.concat([this.#blocks, block]);
    if (this.#blocks.length > maxHeaderBytes) throw new Error('too many SPDY headers');
    const plain = inflateSync(this.#blocks, {
      dictionary: Buffer.concat([...dictionaryWords.split(',').flatMap(sized), Buffer.from(dictionaryText)]),
      finishFlush: constants.Z_SYNC_FLUSH,
      maxOutputLength: maxHeaderBytes,
    });

    let at = this.#readBytes + 4;
    const nextText = (): string => {
      const start = at + 4;
      at = start + plain.readUInt32BE(at);
      return plain.toString('utf8', start, at);
    };
    const headers = new Map<string, string>();
    for (let left = plain.readUInt32BE(this.#readBytes); left > 0; left--) headers.set(nextText(), nextText());
    this.#readBytes = plain.length;
    return headers;
  }
}
