#include "dns/address.h"

#include <arpa/inet.h>
#include <net/if.h>

#include <charconv>

namespace balsa::dns {

std::optional<Address> Address::Parse(const std::string& text) {
  const size_t hash = text.find('#');
  uint16_t port = 53;
  if (hash != std::string::npos && std::from_chars(&text[hash + 1], text.data() + text.size(), port).ec != std::errc{})
    return std::nullopt;
  const std::string host = text.substr(0, hash);
  const size_t percent = host.find('%');
  Address address;
  if (inet_pton(AF_INET, host.c_str(), &address.v4.sin_addr) == 1) {
    address.v4.sin_family = AF_INET;
    address.v4.sin_port = htons(port);
    address.size = sizeof address.v4;
    return address;
  }
  if (inet_pton(AF_INET6, host.substr(0, percent).c_str(), &address.v6.sin6_addr) != 1) return std::nullopt;
  address.v6.sin6_family = AF_INET6;
  address.v6.sin6_port = htons(port);
  if (percent != std::string::npos) {
    address.v6.sin6_scope_id = if_nametoindex(&host[percent + 1]);
    if (address.v6.sin6_scope_id == 0)
      std::from_chars(&host[percent + 1], host.data() + host.size(), address.v6.sin6_scope_id);
  }
  return address;
}

std::string Address::Host() const {
  if (family() == AF_INET) return {reinterpret_cast<const char*>(&v4.sin_addr), sizeof v4.sin_addr};
  return {reinterpret_cast<const char*>(&v6.sin6_addr), sizeof v6.sin6_addr};
}

}  // namespace balsa::dns
