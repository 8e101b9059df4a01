#include "values.h"

namespace {

Napi::Object Init(Napi::Env env, Napi::Object exports) {
  balsa::netlink::RegisterNftables(env, exports);
  balsa::netlink::RegisterRtnetlink(env, exports);
  balsa::netlink::RegisterConntrack(env, exports);
  balsa::netlink::RegisterIpvs(env, exports);
  balsa::netlink::RegisterAnnounce(env, exports);
  balsa::netlink::RegisterMonitor(env, exports);
  balsa::netlink::RegisterXtables(env, exports);
  balsa::netlink::RegisterMalloc(env, exports);
  balsa::netlink::RegisterDescriptor(env, exports);
  return exports;
}

}  // namespace

NODE_API_MODULE(netlink, Init)
