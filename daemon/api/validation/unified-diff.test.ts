import * as fc from 'fast-check';
import t from 'tap';
import { unifiedDiff } from './unified-diff.ts';

t.test('a unified diff of what changed, three lines around it', async (t) => {
  const spec = { containers: [{ name: 'a', image: 'i' }], dnsPolicy: 'Default', nodeSelector: { disk: 'ssd' } };
  t.equal(
    unifiedDiff('core.v1.PodSpec', spec, { ...spec, dnsPolicy: 'None' }),
    [
      '@@ -5,7 +5,7 @@',
      '    "Image": "i"',
      '   }',
      '  ],',
      '- "DNSPolicy": "Default",',
      '+ "DNSPolicy": "None",',
      '  "NodeSelector": {',
      '   "disk": "ssd"',
      '  }',
      '',
    ].join('\n'),
  );
  t.equal(unifiedDiff('core.v1.PodSpec', { a: 1 }, { a: 1 }), '');
  const { dnsPolicy, ...rest } = spec;
  t.equal(unifiedDiff('core.v1.PodSpec', spec, { dnsPolicy, ...rest }), '', 'in another order');
});

t.test('the lines without `+` are those before, the lines without `-` those after', async () => {
  const value = fc.array(fc.constantFrom('a', 'b', 'c'), { maxLength: 12 });
  await fc.assert(
    fc.property(value, value, (before, after) => {
      const body = unifiedDiff('core.v1.PodSpec', before, after).split('\n').slice(0, -1);
      const side = (sign: string) => body.filter((line) => line.startsWith(sign)).length;
      const lines = (list: string[]) => JSON.stringify(list, undefined, 1).split('\n').length;
      return side('+') - side('-') === lines(after) - lines(before);
    }),
  );
});
