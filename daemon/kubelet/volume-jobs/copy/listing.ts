// A listing has a record for each entry of a tree. Two listings tell what has changed in between, without regard to any clock.

/** The first field of each kind in a record, whose fields are separated by spaces. A record ends with a zero byte. */
export const fields = {
  /** Link count and mtime, which a target may be unable to match. Before them come ctime and inode. */
  attributes: 3,
  /** Type, mode, owner, group and size. */
  essentials: 5,
  path: 10,
};

/** The actions of `find`. File systems disagree on a directory's size and link count. */
export const printRecord = String.raw`\( -type d -printf '%C@ %i 1 %Ts d %m %U %G 0 %p\0' -o -printf '%C@ %i %n %Ts %y %m %U %G %s %p\0' \)`;

/** No record reads `end`, so these are the last bytes of a whole listing only. */
export const endOfListing = Buffer.from('\0end\0');
