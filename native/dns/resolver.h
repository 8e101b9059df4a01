#pragma once

#include <functional>
#include <random>
#include <string>

#include "dns/address.h"
#include "dns/cache.h"
#include "dns/forwarder.h"
#include "dns/metrics.h"
#include "dns/zone.h"

namespace balsa::dns {

/// Turns a query into its response: from the administrator's rules, the cluster's zone, the cache or an upstream
/// resolver.
class Resolver {
 public:
  using Reply = std::function<void(const std::string& response)>;

  /// `domain`: a valid name in lower case, without the final dot.
  Resolver(EventLoop* loop, const std::string& domain, uint16_t port);

  /// Calls `reply` once, at once or later. False: `message` is no query, and gets no response.
  bool Answer(std::string_view message, const Address& client, bool is_tcp, Reply reply);
  std::string MetricsText();
  bool idle() const { return forwarder_.idle(); }

 private:
  /// `plugin`: CoreDNS's name for where the response came from.
  using Forwarded = std::function<void(std::optional<std::string> response, const char* plugin)>;
  using Resolved = std::function<void(Response response, const char* plugin)>;

  /// Nothing if the question is for an upstream resolver.
  std::optional<Response> AnswerHere(const Route& route, uint16_t type) const;
  /// Completes `response` if it is an alias. `seen`: the targets that led to it.
  void FollowAlias(const Query& query, Response response, std::vector<std::string> seen, const Address& client,
                   std::function<void(Response)> done);
  void Forward(const Query& query, std::string_view message, const Route& route, const Address& client, Forwarded done);
  /// Asks an upstream about `route.name`, which is not the name that the client asked for.
  void Ask(const Query& original, const Route& route, const Address& client, Resolved done);
  /// Clients mostly take the first address, so each gets another order.
  void Shuffle(uint16_t type, Response* response);
  void ShuffleCached(uint16_t type, std::string* message);

  const std::string domain_;
  const std::string server_label_;
  const Zone zone_;
  Forwarder forwarder_;
  Cache cache_{3 << 20, 30};
  Metrics metrics_;
  std::minstd_rand random_;
};

}  // namespace balsa::dns
