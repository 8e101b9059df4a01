// The administrator's stub domains, hosts entries, templates and rewrites, from the file `@rules`
// (docs/internals/dns.md).
#pragma once

#include <optional>
#include <string>

#include "dns/message.h"

namespace balsa::dns {

/// What the rules say of one question.
struct Route {
  /// The name to look up: the question's, or what it is rewritten to. In wire format.
  std::string name;
  /// From templates or hosts entries, which go before the cluster's names.
  std::optional<Response> answer{};
  /// CoreDNS's name for where `answer` came from.
  const char* plugin = "hosts";
  /// For a name outside the cluster: it does not exist.
  bool is_closed = false;
  /// For a name outside the cluster: whom to ask, one address in a line. Absent: the host's resolvers.
  std::optional<std::string> upstreams{};
};

/// `name`: valid, in wire format and lower case. Lines of `rules` that make no sense are skipped.
Route ApplyRules(std::string_view rules, const std::string& name, uint16_t type);

/// The answers of an upstream's response about `name`, as answers to the question that was rewritten to it.
Response AnswersAbout(std::string_view name, std::string_view message);

}  // namespace balsa::dns
