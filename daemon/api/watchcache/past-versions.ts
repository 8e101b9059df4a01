import { StoredObject } from '../registry/stored-object.ts';

const blockBytes = 96 * 1024;
/** Too few larger objects fit into a block to gain much, and compressing them would hold up requests. */
const maxObjectBytes = 32 * 1024;

/** Compresses the replaced and deleted versions of one resource, which only a watch that resumes or lags will read. */
export class PastVersions {
  #filling: StoredObject[] = [];
  #fillingBytes = 0;
  readonly #full: StoredObject[][] = [];

  add(object: StoredObject): void {
    if (object.size > maxObjectBytes) return;
    this.#filling.push(object);
    this.#fillingBytes += object.size;
    if (this.#fillingBytes < blockBytes) return;
    this.#full.push(this.#filling);
    this.#filling = [];
    this.#fillingBytes = 0;
  }

  compressFullBlocks(): void {
    while (this.#full.length > 0) StoredObject.compress(this.#full.pop()!);
  }
}
