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

/**
 * Lists the directory `$1` to descriptor 3. Files are read only after the pause, which is longer than a tick of the kernel's clock, and
 * after the sync, which makes the next write to a shared mapping fault. So each later change gives a file another ctime than the listing has.
 */
export const listLive = `cd "$1"
find . -ignore_readdir_race ${printRecord} >&3 || [ $? = 1 ]
sleep 0.02
sync -f .`;
export const listStopped = `cd "$1"
find . ${printRecord} >&3`;

/** No record reads `end`, so these are the last bytes of a whole listing only. */
export const endOfListing = Buffer.from('\0end\0');
