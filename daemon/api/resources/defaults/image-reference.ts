/** A reference as registries define it (distribution/reference): an optional host, a path in lower case, a tag, a digest. */
const reference =
  /^(?:(?:[a-zA-Z\d.-]+|\[[\da-fA-F:]+\])(?::\d+)?\/)?[a-z\d][a-z\d._/-]{0,254}(?::(\w[\w.-]{0,127}))?(@[\w+.-]+:[\da-f]{32,})?$/;

/**
 * The policy an image is pulled by when nothing is said: always for the tag `latest`, which is implied where there is neither a tag nor a
 * digest; else, and for what is no reference, only when it is not there.
 */
export function defaultPullPolicy(image: string): 'Always' | 'IfNotPresent' {
  const parts = reference.exec(image);
  return parts !== null && (parts[1] ?? parts[2] ?? 'latest') === 'latest' ? 'Always' : 'IfNotPresent';
}
