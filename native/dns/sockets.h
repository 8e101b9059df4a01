// The listening sockets, which pass from one responder to the next.
#pragma once

#include <optional>
#include <vector>

#include "dns/address.h"
#include "dns/fd.h"

namespace balsa::dns {

struct Sockets {
  Fd control;
  Fd tcp;
  /// The kernel picks one by the last byte of the client's address. So each pod has a queue of its own, and a flood
  /// overflows only that.
  std::vector<Fd> udp;
};

/// `control_path`: of the Unix socket. Ends the process if an address is not to be had.
Sockets Listen(const Address& address, const char* control_path);
/// Connects to the responder that runs; invalid if there is none.
Fd ConnectControl(const char* control_path);
bool SendSockets(int connection, const Sockets& sockets);
std::optional<Sockets> ReceiveSockets(int connection);

}  // namespace balsa::dns
