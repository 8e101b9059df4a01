// The tables of iptables-legacy, which send no notifications: their outline is cheap to poll.
#include "values.h"

#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <memory>

namespace balsa::netlink {

namespace {

// IPT_SO_GET_INFO and ipt_getinfo, the same for IPv6. The kernel's header for them is not valid C++.
constexpr int kGetInfo = 64;
struct TableInfo {
  char name[32];
  unsigned int valid_hooks;
  unsigned int hook_entry[5];
  unsigned int underflow[5];
  unsigned int entries;
  unsigned int size;
};

// xtablesOutline(family, table): Promise<string>
Napi::Value Outline(const Napi::CallbackInfo& info) {
  const bool six = info[0].ToString().Utf8Value() == "ip6";
  auto table = std::make_shared<TableInfo>();
  info[1].ToString().Utf8Value().copy(table->name, sizeof table->name - 1);
  return RunAsync(
      info.Env(),
      [six, table] {
        Error error;
        const int fd = socket(six ? AF_INET6 : AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        socklen_t size = sizeof *table;
        if (fd < 0 || getsockopt(fd, six ? IPPROTO_IPV6 : IPPROTO_IP, kGetInfo, table.get(), &size) < 0) {
          error.code = errno;
          error.message = "read a table of iptables-legacy";
        }
        if (fd >= 0) close(fd);
        return error;
      },
      [table](Napi::Env env) -> Napi::Value {
        std::string text = std::to_string(table->entries) + " " + std::to_string(table->size);
        for (int hook = 0; hook < 5; hook++) {
          if ((table->valid_hooks & (1u << hook)) != 0) text += " " + std::to_string(table->underflow[hook]);
        }
        return Napi::String::New(env, text);
      });
}

}  // namespace

void RegisterXtables(Napi::Env env, Napi::Object exports) {
  exports.Set("xtablesOutline", Napi::Function::New(env, Outline, "xtablesOutline"));
}

}  // namespace balsa::netlink
