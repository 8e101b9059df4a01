import t from 'tap';
import { blamedHosts, describeProblem } from './acme-error.ts';

const ordered = ['a.shop.com', 'shop.lan', 'www.shop.lan', 'wiki.org', 'www.wiki.org'];
const problem = (type, detail, more = {}) => ({ type: `urn:ietf:params:acme:error:${type}`, detail, ...more });
const paused = `Your account is temporarily prevented from requesting certificates for shop.lan, wiki.org and possibly others. Please visit: https://portal.letsencrypt.org/sfe/v1/unpause?jwt=${'x'.repeat(600)}`;

t.test("the hosts that Boulder's problems are about", async (t) => {
  const subproblems = [{ identifier: { value: 'shop.lan' } }, { identifier: { value: 'www.shop.lan' } }];
  const cases = [
    [problem('rejectedIdentifier', 'Cannot issue for "www.shop.lan": forbidden by policy'), ['www.shop.lan']],
    [problem('rejectedIdentifier', 'Cannot issue for "shop.lan"', { subproblems }), ['shop.lan', 'www.shop.lan']],
    [problem('caa', 'rechecking caa: CAA record for wiki.org prevents issuance'), ['wiki.org']],
    [problem('rateLimited', paused), ['shop.lan', 'wiki.org']],
    [problem('rateLimited', 'too many failed authorizations (5) for "wiki.org" in the last 1h0m0s'), ['wiki.org']],
    [problem('rateLimited', 'too many certificates (50) already issued for "shop.com" in the last'), ['a.shop.com']],
    [problem('rateLimited', 'too many new orders (300): see https://letsencrypt.org/docs/rate-limits/'), []],
    [problem('invalidContact', 'contact email has forbidden domain "wiki.org"'), []],
    [problem('rejectedIdentifier', undefined, { subproblems: [null] }), []],
  ];
  for (const [one, hosts] of cases) t.same(blamedHosts({ problem: one }, ordered), hosts, one.detail?.slice(0, 60));
  t.ok(describeProblem(problem('rateLimited', paused)).endsWith(paused), 'the link that unpauses is whole');
});
