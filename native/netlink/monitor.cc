// Notifications about what other programs change in the kernel: nf_tables, links, addresses, routes and neighbours.
#include "values.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/rtnetlink.h>
#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

#include <cstddef>
#include <memory>
#include <set>
#include <utility>

namespace balsa::netlink {

namespace {

// Kind and name of each event, as `KernelEvent` in daemon/netlink/netlink.ts has them.
using Events = std::set<std::pair<std::string, std::string>>;

constexpr int kSocketBuffer = 2 * 1024 * 1024;
// Bounds the time that one wake-up takes from the event loop; the rest causes the next one.
constexpr int kDatagramsPerWakeUp = 512;

template <typename Header>
Header HeaderOf(const nlmsghdr* message) {
  Header header{};
  if (message->nlmsg_len >= NLMSG_LENGTH(sizeof header)) std::memcpy(&header, NLMSG_DATA(message), sizeof header);
  return header;
}

void ReadNftablesEvent(const nlmsghdr* message, Events* events) {
  if (NFNL_MSG_TYPE(message->nlmsg_type) == NFT_MSG_NEWGEN) return;
  // Tables, chains, rules, sets and elements all name their table in the attribute of this number.
  const Attribute table = AttributesOf(message, sizeof(nfgenmsg)).Find(NFTA_TABLE_NAME);
  if (table.present()) events->emplace("table", table.String());
}

void ReadRouteEvent(const nlmsghdr* message, Events* events) {
  switch (message->nlmsg_type) {
    case RTM_NEWLINK:
    case RTM_DELLINK: {
      const Attribute name = AttributesOf(message, sizeof(ifinfomsg)).Find(IFLA_IFNAME);
      if (name.present()) events->emplace("link", name.String());
      return;
    }
    case RTM_NEWADDR:
    case RTM_DELADDR: {
      const auto header = HeaderOf<ifaddrmsg>(message);
      // We renew announced addresses every second, and for IPv6 the kernel does not say who did it.
      if (message->nlmsg_type == RTM_NEWADDR && header.ifa_prefixlen == 128) return;
      const AttributeList fields = AttributesOf(message, sizeof header);
      const Attribute address = fields.Find(fields.Find(IFA_LOCAL).present() ? IFA_LOCAL : IFA_ADDRESS);
      events->emplace("address", FormatAddress(header.ifa_family, address.data, address.size));
      return;
    }
    case RTM_NEWROUTE:
    case RTM_DELROUTE: {
      const auto header = HeaderOf<rtmsg>(message);
      if (header.rtm_table == RT_TABLE_LOCAL) return;
      const Attribute destination = AttributesOf(message, sizeof header).Find(RTA_DST);
      std::string address = header.rtm_family == AF_INET6 ? "::" : "0.0.0.0";
      if (destination.present()) address = FormatAddress(header.rtm_family, destination.data, destination.size);
      if (header.rtm_table != RT_TABLE_MAIN) {
        events->emplace("policy-route", address + "/" + std::to_string(header.rtm_dst_len));
      } else if (destination.present()) {
        events->emplace("route", address);
      }
      return;
    }
    case RTM_NEWNEIGH:
    case RTM_DELNEIGH:
      events->emplace("neighbour", std::to_string(HeaderOf<ndmsg>(message).ndm_ifindex));
      return;
  }
}

// Drops the notifications of our own requests in the kernel, so that writing a large table cannot overflow the socket.
bool IgnoreOwnChanges(int fd) {
  sock_filter code[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(nlmsghdr, nlmsg_pid)),  // loads in network order
      BPF_STMT(BPF_ALU | BPF_AND | BPF_K, htonl(~(kOwnPortCount - 1))),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, htonl(FirstOwnPort()), 0, 1),
      BPF_STMT(BPF_RET | BPF_K, 0),
      BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
  };
  const sock_fprog program{static_cast<unsigned short>(std::size(code)), code};
  return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) == 0;
}

// A socket that has joined the groups; -1 with errno set when it cannot be had.
int Subscribe(int protocol, uint32_t groups) {
  const int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, protocol);
  if (fd < 0) return -1;
  // Without it the socket overflows sooner, which is reported.
  (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &kSocketBuffer, sizeof kSocketBuffer);
  sockaddr_nl address{};
  address.nl_family = AF_NETLINK;
  address.nl_groups = groups;
  if (IgnoreOwnChanges(fd) && bind(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0) return fd;
  const int code = errno;
  close(fd);
  errno = code;
  return -1;
}

// One subscribed socket on the event loop, which it does not keep alive. Deletes itself after Close.
class Monitor {
 public:
  using Reader = void (*)(const nlmsghdr*, Events*);

  Monitor(Napi::Function listener, int fd, Reader read)
      : env_(listener.Env()), listener_(Napi::Persistent(listener)), fd_(fd), read_(read) {
    uv_loop_t* loop = nullptr;
    napi_get_uv_event_loop(env_, &loop);
    uv_poll_init(loop, &poll_, fd);
    poll_.data = this;
    uv_poll_start(&poll_, UV_READABLE, OnReadable);
    uv_unref(reinterpret_cast<uv_handle_t*>(&poll_));
    napi_add_env_cleanup_hook(env_, OnExit, this);
  }

  void Close() {
    napi_remove_env_cleanup_hook(env_, OnExit, this);
    OnExit(this);
  }

 private:
  static void OnExit(void* data) {
    auto* self = static_cast<Monitor*>(data);
    self->listener_.Reset();
    uv_close(reinterpret_cast<uv_handle_t*>(&self->poll_), [](uv_handle_t* handle) {
      auto* closed = static_cast<Monitor*>(handle->data);
      close(closed->fd_);
      delete closed;
    });
  }

  static void OnReadable(uv_poll_t* poll, int status, int) {
    auto* self = static_cast<Monitor*>(poll->data);
    const Events events = self->Drain();
    // libuv stops polling a socket that reports an error, as an overflow does.
    if (status < 0) uv_poll_start(poll, UV_READABLE, OnReadable);
    if (!events.empty()) self->Deliver(events);
  }

  Events Drain() {
    Events events;
    for (int count = 0; count < kDatagramsPerWakeUp; count++) {
      const ssize_t received = recv(fd_, buffer_, sizeof buffer_, MSG_TRUNC);
      if (received < 0 && errno != ENOBUFS) break;
      if (received < 0 || static_cast<size_t>(received) > sizeof buffer_) {
        events.emplace("overflow", "");
        continue;
      }
      const auto size = static_cast<size_t>(received);
      for (size_t offset = 0; offset + NLMSG_HDRLEN <= size;) {
        const auto* message = reinterpret_cast<const nlmsghdr*>(buffer_ + offset);
        if (message->nlmsg_len < NLMSG_HDRLEN || message->nlmsg_len > size - offset) break;
        read_(message, &events);
        offset += NLMSG_ALIGN(message->nlmsg_len);
      }
    }
    return events;
  }

  void Deliver(const Events& events) {
    const Napi::HandleScope scope(env_);
    Napi::Array list = Napi::Array::New(env_, events.size());
    uint32_t index = 0;
    for (const auto& [kind, name] : events) {
      Napi::Object event = Napi::Object::New(env_);
      event.Set("kind", kind);
      event.Set("name", name);
      list.Set(index++, event);
    }
    listener_.Value().MakeCallback(env_.Global(), {list});
    if (env_.IsExceptionPending()) napi_fatal_exception(env_, env_.GetAndClearPendingException().Value());
  }

  Napi::Env env_;
  Napi::FunctionReference listener_;
  int fd_;
  Reader read_;
  uv_poll_t poll_{};
  alignas(nlmsghdr) uint8_t buffer_[64 * 1024];
};

// monitor(source: 'nftables' | 'routing', listener): () => void
Napi::Value StartMonitor(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  if (!info[1].IsFunction()) {
    Napi::TypeError::New(env, "the listener must be a function").ThrowAsJavaScriptException();
    return env.Undefined();
  }
  const bool nftables = info[0].ToString().Utf8Value() == "nftables";
  const int fd = nftables ? Subscribe(NETLINK_NETFILTER, 1u << (NFNLGRP_NFTABLES - 1))
                          : Subscribe(NETLINK_ROUTE, RTMGRP_LINK | RTMGRP_NEIGH | RTMGRP_IPV4_IFADDR |
                                                         RTMGRP_IPV6_IFADDR | RTMGRP_IPV4_ROUTE | RTMGRP_IPV6_ROUTE);
  if (fd < 0) {
    Napi::Error::New(env, std::string("subscribe to netlink events: ") + strerror(errno)).ThrowAsJavaScriptException();
    return env.Undefined();
  }
  auto monitor = std::make_shared<Monitor*>(
      new Monitor(info[1].As<Napi::Function>(), fd, nftables ? ReadNftablesEvent : ReadRouteEvent));
  return Napi::Function::New(env, [monitor](const Napi::CallbackInfo&) {
    if (*monitor != nullptr) std::exchange(*monitor, nullptr)->Close();
  });
}

}  // namespace

void RegisterMonitor(Napi::Env env, Napi::Object exports) {
  exports.Set("monitor", Napi::Function::New(env, StartMonitor, "monitor"));
}

}  // namespace balsa::netlink
