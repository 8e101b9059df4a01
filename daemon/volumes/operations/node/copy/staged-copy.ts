// Works out from listings what a pass has to copy, and whether the copy equals its source. The lists are files, and `sort` and `comm`
// do the work, so balsad's memory does not depend on their length. No pipelines: the shell would hide a failure in one.
import { fields, printRecord } from './listing.ts';

/**
 * Each script runs in the directory of the lists, and `$1` is the copy.
 * - `now/source`, `now/staged`: the listings of both trees in this pass;
 * - `now/dirty`: the paths to copy;
 * - `last/`: both listings after the last whole pass, and `unequal`, the records of the source that the copy did not match.
 */
const prelude = `cd "$2"
sorted() { sort -zu -S 64M -T now "$@"; }
# Writes the records of a file, from a field on, to another.
from() { cut -z -d ' ' -f "$1-" "$2" > "$3"; sorted -o "$3" "$3"; }
list() { (cd "$1"; find . ${printRecord}) > now/staged; sorted -o now/staged now/staged; }
`;

export const begin = 'rm -rf "$2/now"; mkdir -p "$2/now"';

/** Prints `yes` once a pass has compared all files. */
export const hasCompared = 'if [ -d "$2/last" ]; then echo yes; fi';

export const listStaged = `${prelude}list "$1"; from ${fields.path} now/staged now/present`;

export const storeListing = `${prelude}sorted <&3 > now/source; from ${fields.path} now/source now/wanted`;

/**
 * Removes what the source no longer has, and prints `all`, `some` or `none`. rsync writes in place, so a file with several names is
 * removed too before it is copied: the source may have parted them. `$3`: `all` to disregard the last pass.
 */
export const plan = `${prelude}comm -z -13 now/wanted now/present > now/gone
if [ "$3" = all ] || [ ! -d last ]; then
  cp now/wanted now/dirty
  echo all
else
  { comm -z -23 now/source last/source; comm -z -3 now/staged last/staged; cat last/unequal; } > now/changed
  from ${fields.path} now/changed now/paths
  comm -z -12 now/paths now/wanted > now/dirty
  grep -zav '^[^ ]* [^ ]* 1 ' now/staged > now/changed || [ $? = 1 ]
  from ${fields.path} now/changed now/paths
  comm -z -12 now/paths now/dirty >> now/gone
  # rsync takes "." for all that is in it. It sends the root with any other entry, so the smallest will do.
  grep -za '^\\./' now/dirty > now/names || [ $? = 1 ]
  if [ -s now/dirty ] && [ ! -s now/names ]; then
    sort -z -S 64M -T now -t ' ' -k ${fields.path - 1},${fields.path - 1}n -k ${fields.path}r -o now/changed now/source
    grep -zam 1 ' \\./' now/changed > now/paths || cp now/source now/paths
    from ${fields.path} now/paths now/names
  fi
  if [ -s now/names ]; then echo some; else echo none; fi
fi
lists=$PWD
cd "$1"
xargs -0r rm -rf -- < "$lists/now/gone"`;

/** Keeps the listings for the next pass, once the files that they describe are on disk. */
export const record = `${prelude}sync -f "$1" &
list "$1"
from ${fields.attributes} now/source now/wanted
from ${fields.attributes} now/staged now/present
comm -z -23 now/wanted now/present > now/changed
sed -z 's/^/- - /' now/changed > now/unequal
rm -rf next
mkdir next
mv now/source now/staged now/unequal next
rm -r now
wait $!
sync next/source next/staged next/unequal next
rm -rf last
mv next last`;

/** Prints the record of an entry that this pass has copied and that differs from the source's, from the field `$3` on. `$4`: `printRecord`. */
export const findDifference = `${prelude}from "$3" now/source now/wanted &
grep -zaE '^\\.($|/)' now/dirty > now/changed || [ $? = 1 ]
grep -zavE '/\\.\\.($|/)' now/changed > now/paths || [ $? = 1 ]
(cd "$1"; xargs -0r sh -c "find \\"\\$@\\" -maxdepth 0 $4" find) < now/paths > now/changed
from "$3" now/changed now/present
wait $!
comm -z -13 now/wanted now/present > now/changed
head -zn 1 now/changed`;

export const end = 'rm -rf "$2/now"';
