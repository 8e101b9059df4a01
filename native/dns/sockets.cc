#include "dns/sockets.h"

#include <linux/filter.h>
#include <sys/un.h>

#include <cstring>

#include "dns/event_loop.h"

namespace balsa::dns {
namespace {

constexpr size_t kUdpSockets = 256;
/// The kernel doubles it. About 1,200 small queries.
constexpr int kQueueBytes = 512 * 1024;

bool SetOption(const Fd& fd, int level, int name, int value) {
  return setsockopt(fd.get(), level, name, &value, sizeof value) == 0;
}

Fd Bind(const Address& address, int type) {
  Fd fd(socket(address.family(), type | SOCK_NONBLOCK, 0));
  // With IP_FREEBIND the address may be added to the host later.
  if (!fd || !SetOption(fd, SOL_SOCKET, type == SOCK_DGRAM ? SO_REUSEPORT : SO_REUSEADDR, 1) ||
      !SetOption(fd, IPPROTO_IP, IP_FREEBIND, 1) || bind(fd.get(), &address.any, address.size) != 0)
    Fail(type == SOCK_DGRAM ? "cannot listen on UDP" : "cannot listen on TCP");
  return fd;
}

void PickSocketBySource(const Fd& fd, int family) {
  const int last_byte_of_source = SKF_NET_OFF + (family == AF_INET ? 15 : 23);
  sock_filter code[] = {{BPF_LD | BPF_B | BPF_ABS, 0, 0, static_cast<uint32_t>(last_byte_of_source)},
                        {BPF_RET | BPF_A, 0, 0, 0}};
  const sock_fprog program{2, code};
  if (setsockopt(fd.get(), SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, &program, sizeof program) != 0)
    Fail("cannot give each client a queue");
}

sockaddr_un UnixAddress(const char* path) {
  sockaddr_un address{AF_UNIX, {}};
  strncpy(address.sun_path, path, sizeof address.sun_path - 1);
  return address;
}

/// One byte with one descriptor. The byte is 1 if more follow.
struct FdMessage {
  FdMessage() {
    header.msg_iov = &data;
    header.msg_iovlen = 1;
    header.msg_control = control;
    header.msg_controllen = sizeof control;
  }

  char has_more = 0;
  iovec data{&has_more, 1};
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(int))] = {};
  msghdr header{};
};

bool SendFd(int connection, int fd, bool has_more) {
  FdMessage message;
  message.has_more = has_more;
  cmsghdr* const rights = CMSG_FIRSTHDR(&message.header);
  rights->cmsg_level = SOL_SOCKET;
  rights->cmsg_type = SCM_RIGHTS;
  rights->cmsg_len = CMSG_LEN(sizeof fd);
  memcpy(CMSG_DATA(rights), &fd, sizeof fd);
  return sendmsg(connection, &message.header, MSG_NOSIGNAL) == 1;
}

}  // namespace

Sockets Listen(const Address& address, const char* control_path) {
  // TCP first: it fails if another responder listens, whose UDP sockets ours would join.
  Sockets sockets{Fd(socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0)), Bind(address, SOCK_STREAM), {}};
  if (listen(sockets.tcp.get(), 1024) != 0) Fail("cannot listen on TCP");
  while (sockets.udp.size() < kUdpSockets) {
    const Fd& fd = sockets.udp.emplace_back(Bind(address, SOCK_DGRAM));
    // Only root may exceed net.core.rmem_max.
    if (!SetOption(fd, SOL_SOCKET, SO_RCVBUFFORCE, kQueueBytes)) SetOption(fd, SOL_SOCKET, SO_RCVBUF, kQueueBytes);
  }
  PickSocketBySource(sockets.udp[0], address.family());
  const sockaddr_un control = UnixAddress(control_path);
  unlink(control_path);
  if (bind(sockets.control.get(), reinterpret_cast<const sockaddr*>(&control), sizeof control) != 0 ||
      listen(sockets.control.get(), 64) != 0)
    Fail("cannot listen on the control socket");
  return sockets;
}

Fd ConnectControl(const char* control_path) {
  Fd fd(socket(AF_UNIX, SOCK_STREAM, 0));
  const sockaddr_un address = UnixAddress(control_path);
  if (connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) return Fd();
  return fd;
}

bool SendSockets(int connection, const Sockets& sockets) {
  if (!SendFd(connection, sockets.control.get(), true) || !SendFd(connection, sockets.tcp.get(), true)) return false;
  for (const Fd& fd : sockets.udp)
    if (!SendFd(connection, fd.get(), &fd != &sockets.udp.back())) return false;
  return true;
}

std::optional<Sockets> ReceiveSockets(int connection) {
  Sockets sockets;
  for (;;) {
    FdMessage message;
    if (recvmsg(connection, &message.header, 0) != 1) return std::nullopt;
    const cmsghdr* const rights = CMSG_FIRSTHDR(&message.header);
    if (rights == nullptr) return std::nullopt;
    int fd;
    memcpy(&fd, CMSG_DATA(rights), sizeof fd);
    (!sockets.control ? sockets.control : !sockets.tcp ? sockets.tcp : sockets.udp.emplace_back()) = Fd(fd);
    if (message.has_more == 0) return sockets;
  }
}

}  // namespace balsa::dns
