// Returns the C library's free memory to the kernel. It is in this addon because every node can load it.
#include "values.h"

#include <malloc.h>

namespace balsa::netlink {

namespace {

// trimMalloc(): Promise<void>
Napi::Value Trim(const Napi::CallbackInfo& info) {
  return RunAsync(info.Env(), [] {
#ifdef __GLIBC__
    malloc_trim(0);
#endif
    return Error{};
  });
}

}  // namespace

void RegisterMalloc(Napi::Env env, Napi::Object exports) {
  exports.Set("trimMalloc", Napi::Function::New(env, Trim, "trimMalloc"));
}

}  // namespace balsa::netlink
