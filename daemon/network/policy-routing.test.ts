import t from 'tap';
import type { Route } from '../netlink/netlink.ts';
import { capturedCidrs } from './policy-routing.ts';

const pods = ['10.244.0.0/16', 'fd00:10:244::/56'];
const route = (destination: string, prefixLength: number, type = 1) => ({ destination, prefixLength, type }) as Route;
const captured = (...routes: Route[]) => capturedCidrs(routes, pods);
const everything = route('0.0.0.0', 0);

t.same(captured(everything, route('::', 0)), pods);
t.same(captured(route('10.0.0.0', 8)), [pods[0]], "a company's VPN");
t.same(captured(route('100.64.0.0', 10)), []);
t.same(captured(everything, route('10.244.0.0', 16)), [], "the administrator's own route is not replaced");
t.same(captured(everything, route('10.0.0.0', 8, 6)), [], 'nor is a black hole opened');
t.same(captured(everything, route('192.0.2.1', 32, 2)), [], 'nor a VRF');
