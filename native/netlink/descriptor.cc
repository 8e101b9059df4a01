// dup(2), which Node lacks. It is in this addon because every node can load it.
#include "values.h"

#include <fcntl.h>

namespace balsa::netlink {

namespace {

// duplicateDescriptor(fd: number): number; -1 on failure
Napi::Value Duplicate(const Napi::CallbackInfo& info) {
  return Napi::Number::New(info.Env(), fcntl(info[0].As<Napi::Number>().Int32Value(), F_DUPFD_CLOEXEC, 0));
}

}  // namespace

void RegisterDescriptor(Napi::Env env, Napi::Object exports) {
  exports.Set("duplicateDescriptor", Napi::Function::New(env, Duplicate, "duplicateDescriptor"));
}

}  // namespace balsa::netlink
