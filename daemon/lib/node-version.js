// @ts-check
// npm only warns of `engines`. This is JavaScript, since an older Node.js must read it in a package that is not built yet.

/** @type {() => string | undefined} */
function findProblem() {
  const name = `Node.js ${process.versions.node}`;
  if (Number.parseInt(process.versions.node, 10) < 26) return `balsa: ${name} is too old: install Node.js 26 or newer`;

  // The number does not tell: a distribution may build Node.js without Temporal.
  const lacking = [
    ...('Temporal' in globalThis ? [] : ['Temporal']),
    ...('crc32c' in process.getBuiltinModule('node:zlib') ? [] : ['zlib.crc32c']),
  ];
  if (lacking.length === 0) return undefined;
  return `balsa: this ${name} lacks ${lacking.join(' and ')}: install the latest Node.js 26 from nodejs.org`;
}

export const nodeVersionProblem = findProblem();
