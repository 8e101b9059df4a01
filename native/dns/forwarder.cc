#include "dns/forwarder.h"

#include <sys/epoll.h>
#include <sys/random.h>

#include <algorithm>

#include "dns/address.h"
#include "dns/stream.h"

namespace balsa::dns {
namespace {

constexpr int64_t kAttemptTimeoutMs = 2000;
constexpr int64_t kTimeoutMs = 5000;
/// After a failure an upstream is asked last for this long.
constexpr int64_t kPenaltyMs = 10000;

std::vector<std::string> LinesOf(std::string_view text) {
  std::vector<std::string> lines;
  for (size_t end; (end = text.find('\n')) != std::string_view::npos; text.remove_prefix(end + 1))
    lines.emplace_back(text.substr(0, end));
  return lines;
}

}  // namespace

struct Forwarder::Exchange {
  Query query;
  std::string message;
  std::string client;
  Done done;
  std::vector<std::string> upstreams;
  int64_t deadline_ms;
  size_t attempts = 0;
  /// The last response, and who gave it. An error or a truncated one counts only if no other follows.
  std::optional<std::string> response{};
  std::string respondent{};

  // Of the current attempt.
  std::string upstream{};
  Fd socket{};
  EventLoop::Timer timer{};
  std::string output{}, input{};
};

void Forwarder::Forward(const Query& query, std::string_view message, const std::string& client,
                        std::string_view addresses, Done done) {
  if (!in_flight_.Take(client)) return done(std::nullopt, "");
  const int64_t now_ms = NowMs();
  std::erase_if(failed_at_ms_, [&](const auto& failed) { return now_ms - failed.second >= kPenaltyMs; });
  std::vector<std::string> upstreams = LinesOf(addresses);
  std::stable_partition(upstreams.begin(), upstreams.end(),
                        [&](const auto& one) { return !failed_at_ms_.contains(one); });
  TryNextUpstream(std::make_shared<Exchange>(
      Exchange{query, std::string(message), client, std::move(done), std::move(upstreams), now_ms + kTimeoutMs}));
}

void Forwarder::TryNextUpstream(const Shared& exchange) {
  const size_t count = exchange->upstreams.size();
  if (count == 0 || exchange->attempts >= std::max<size_t>(2, count) || NowMs() >= exchange->deadline_ms)
    return Finish(exchange);
  exchange->upstream = exchange->upstreams[exchange->attempts++ % count];
  // With a response at hand, the client is not kept waiting for an upstream that is down, or for a second attempt.
  if (exchange->response && (exchange->attempts > count || failed_at_ms_.contains(exchange->upstream)))
    return Finish(exchange);
  Ask(exchange, SOCK_DGRAM);
}

void Forwarder::Ask(const Shared& exchange, int type) {
  CloseSocket(exchange.get());
  const auto address = Address::Parse(exchange->upstream);
  if (!address || getrandom(exchange->message.data(), 2, 0) != 2) return OnFailure(exchange);
  exchange->socket = Fd(socket(address->family(), type | SOCK_NONBLOCK, 0));
  const int fd = exchange->socket.get();
  // A connected UDP socket takes datagrams from that address and port only, and learns of a closed port.
  if (connect(fd, &address->any, address->size) != 0 && errno != EINPROGRESS) return OnFailure(exchange);
  const int64_t timeout_ms = std::min(kAttemptTimeoutMs, exchange->deadline_ms - NowMs());
  exchange->timer = loop_->After(timeout_ms, [this, exchange] { OnFailure(exchange); });
  if (type == SOCK_STREAM) {
    exchange->output = Frame(exchange->message);
    exchange->input.clear();
    return loop_->Watch(fd, EPOLLOUT, [this, exchange] { OnStream(exchange); });
  }
  if (send(fd, exchange->message.data(), exchange->message.size(), 0) < 0) return OnFailure(exchange);
  loop_->Watch(fd, EPOLLIN, [this, exchange] { OnDatagram(exchange); });
}

void Forwarder::OnDatagram(const Shared& exchange) {
  static char buffer[kMaxTcpSize];
  const ssize_t size = recv(exchange->socket.get(), buffer, sizeof buffer, 0);
  if (size < 0) return WouldBlock() ? void() : OnFailure(exchange);
  const std::string_view response(buffer, size);
  if (!IsResponseTo(exchange->query, Read16(exchange->message, 0), response)) return;
  if (!IsTruncated(response)) return OnResponse(exchange, std::string(response));
  exchange->response = response;
  exchange->respondent = exchange->upstream;
  Ask(exchange, SOCK_STREAM);
}

void Forwarder::OnStream(const Shared& exchange) {
  const int fd = exchange->socket.get();
  if (!SendSome(fd, &exchange->output)) return OnFailure(exchange);
  if (!exchange->output.empty()) return;
  loop_->Watch(fd, EPOLLIN, [this, exchange] { OnStream(exchange); });
  if (!ReceiveSome(fd, &exchange->input)) return OnFailure(exchange);
  auto response = TakeFrame(&exchange->input);
  if (!response) return;
  if (!IsResponseTo(exchange->query, Read16(exchange->message, 0), *response)) return OnFailure(exchange);
  OnResponse(exchange, std::move(*response));
}

void Forwarder::OnResponse(const Shared& exchange, std::string response) {
  const uint8_t code = CodeOf(response);
  failed_at_ms_.erase(exchange->upstream);
  exchange->response = std::move(response);
  exchange->respondent = exchange->upstream;
  // The host's own programs go on to the next resolver after these.
  if (code == kServFail || code == kRefused || code == kNotImp) return TryNextUpstream(exchange);
  Finish(exchange);
}

void Forwarder::OnFailure(const Shared& exchange) {
  // One that lacks only TCP keeps its place.
  if (exchange->upstream != exchange->respondent) failed_at_ms_[exchange->upstream] = NowMs();
  TryNextUpstream(exchange);
}

void Forwarder::CloseSocket(Exchange* exchange) {
  loop_->Cancel(exchange->timer);
  loop_->Unwatch(exchange->socket.get());
  exchange->socket = Fd();
}

void Forwarder::Finish(const Shared& exchange) {
  CloseSocket(exchange.get());
  in_flight_.Release(exchange->client);
  auto& response = exchange->response;
  if (response) Write16(&*response, 0, exchange->query.id);
  exchange->done(std::move(response), exchange->respondent);
}

}  // namespace balsa::dns
