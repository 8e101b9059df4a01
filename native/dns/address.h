#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

#include <optional>
#include <string>

namespace balsa::dns {

/// An IPv4 or IPv6 socket address.
struct Address {
  /// `10.0.0.1` or `fe80::1%eth0`, with `#port` unless that is 53.
  static std::optional<Address> Parse(const std::string& text);

  int family() const { return any.sa_family; }
  /// The bytes of the IP address, by which clients are told apart.
  std::string Host() const;

  union {
    sockaddr_in6 v6{};
    sockaddr_in v4;
    sockaddr any;
  };
  socklen_t size = sizeof v6;
};

}  // namespace balsa::dns
