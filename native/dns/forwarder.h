#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "dns/event_loop.h"
#include "dns/message.h"
#include "dns/quota.h"

namespace balsa::dns {

/// Passes queries on to upstream resolvers, byte for byte, with a random id and source port for each attempt.
class Forwarder {
 public:
  /// Gets the upstream's response with the query's id, or nothing if none came in time.
  using Done = std::function<void(std::optional<std::string> response, const std::string& upstream)>;

  explicit Forwarder(EventLoop* loop) : loop_(loop) {}

  /// `addresses`: of the upstreams, one in a line.
  void Forward(const Query& query, std::string_view message, const std::string& client, std::string_view addresses,
               Done done);
  bool idle() const { return in_flight_.used() == 0; }

 private:
  struct Exchange;
  using Shared = std::shared_ptr<Exchange>;

  void TryNextUpstream(const Shared& exchange);
  /// `type`: SOCK_DGRAM or SOCK_STREAM.
  void Ask(const Shared& exchange, int type);
  void OnDatagram(const Shared& exchange);
  void OnStream(const Shared& exchange);
  void OnResponse(const Shared& exchange, std::string response);
  void OnFailure(const Shared& exchange);
  void CloseSocket(Exchange* exchange);
  void Finish(const Shared& exchange);

  EventLoop* const loop_;
  /// More queries fail at once instead of piling up.
  Quota in_flight_{1000, 500};
  std::map<std::string, int64_t> failed_at_ms_;
};

}  // namespace balsa::dns
