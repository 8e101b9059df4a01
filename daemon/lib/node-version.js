// @ts-check
// npm only warns of `engines`. This is JavaScript, since an older Node.js must read it in a package that is not built yet.

/** @type {string | undefined} */
export const nodeVersionProblem =
  Number.parseInt(process.versions.node, 10) < 26
    ? `balsa: Node.js ${process.versions.node} is too old: install Node.js 26 or newer`
    : undefined;
