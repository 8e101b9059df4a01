# The npm package leaves this file out, or `npm ci` would compile. It has the targets, and builds them at balsad's first start.
{ "includes": ["native/targets.gypi"] }
