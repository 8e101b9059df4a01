/** Node gives one value of an attribute as a string, several as an array. */
export type SubjectAttribute = string | readonly string[] | undefined;

export const valuesOf = (attribute: SubjectAttribute): string[] => [attribute ?? []].flat();

/** Whom a certificate names. Of several common names, as directories give them, Go takes the last: every part must do the same. */
export const commonNameOf = (subject: { readonly CN?: SubjectAttribute } | undefined): string | undefined =>
  valuesOf(subject?.CN).at(-1);
