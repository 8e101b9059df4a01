// @ts-check
// npm only warns of `engines`. Imported for its effect, before any code that an older Node.js cannot read.
if (Number.parseInt(process.versions.node, 10) < 26) {
  process.stderr.write(`balsa: Node.js ${process.versions.node} is too old: install Node.js 26 or newer\n`);
  process.exit(1);
}
