/** The options that a bind mount can have. The kernel ignores all others: they belong to the file system as a whole. */
export const isBindOption = (option: string): boolean =>
  /^(ro|rw|defaults|bind|(no)?(suid|dev|exec|atime|diratime|relatime|strictatime|symfollow))$/.test(option);

/** Why a class's `mountOptions` cannot be honoured on a directory; undefined if they can. */
export function whyMountOptionsAreRefused(mountOptions: readonly string[] = []): string | undefined {
  const refused = mountOptions.flatMap((option) => option.split(',')).filter((option) => !isBindOption(option));
  if (refused.length === 0) return undefined;
  return `the mount options ${refused.join(',')} cannot be set on a directory: remove them from the class, and set them where the nodes mount the disk`;
}
