#include "dns/server.h"

#include <netinet/tcp.h>
#include <sys/epoll.h>

#include "dns/stream.h"

namespace balsa::dns {
namespace {

/// Before the other clients' sockets have their turn.
constexpr int kDatagramsPerTurn = 16;
constexpr size_t kMaxQuerySize = 4096;
constexpr int64_t kIdleTimeoutMs = 10000;
/// Queries of one connection that are answered at a time; more wait in the kernel.
constexpr int kMaxPipelined = 100;

}  // namespace

struct Server::Connection {
  Fd socket;
  Address client;
  std::string input{}, output{};
  int in_flight = 0;
  /// The client has sent all that it will, and may still read.
  bool has_ended = false;
  bool is_advancing = false;
  EventLoop::Timer idle_timer{};
};

Server::Server(EventLoop* loop, Resolver* resolver, const Sockets* sockets)
    : loop_(loop), resolver_(resolver), sockets_(sockets) {
  for (const Fd& socket : sockets->udp)
    loop->Watch(socket.get(), EPOLLIN, [this, fd = socket.get()] { OnDatagrams(fd); });
  loop->Watch(sockets->tcp.get(), EPOLLIN, [this] { Accept(); });
}

void Server::StopListening() {
  for (const Fd& socket : sockets_->udp) loop_->Unwatch(socket.get());
  loop_->Unwatch(sockets_->tcp.get());
}

void Server::OnDatagrams(int fd) {
  for (int count = 0; count < kDatagramsPerTurn; count++) {
    char buffer[kMaxQuerySize];
    Address client;
    const ssize_t size = recvfrom(fd, buffer, sizeof buffer, 0, &client.any, &client.size);
    if (size < 0) return;
    // A response that cannot be sent is lost, as any datagram may be.
    resolver_->Answer({buffer, static_cast<size_t>(size)}, client, false, [fd, client](const std::string& response) {
      sendto(fd, response.data(), response.size(), 0, &client.any, client.size);
    });
  }
}

void Server::Accept() {
  Address client;
  Fd socket(accept4(sockets_->tcp.get(), &client.any, &client.size, SOCK_NONBLOCK));
  if (!socket || !connections_.Take(client.Host())) return;
  const int on = 1;
  setsockopt(socket.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  OnReadable(std::make_shared<Connection>(Connection{std::move(socket), client}));
}

void Server::OnReadable(const Shared& connection) {
  if (!ReceiveSome(connection->socket.get(), &connection->input)) {
    // A second end is a reset: epoll reports that even when nothing is watched.
    if (connection->has_ended) return Close(connection.get());
    connection->has_ended = true;
  }
  Advance(connection);
}

void Server::Advance(const Shared& connection) {
  Connection& state = *connection;
  if (!state.socket || state.is_advancing) return;
  for (;;) {
    if (!SendSome(state.socket.get(), &state.output)) return Close(&state);
    if (state.input.size() >= 2 && Read16(state.input, 0) > kMaxQuerySize) return Close(&state);
    if (!state.output.empty() || state.in_flight == kMaxPipelined) break;
    const auto query = TakeFrame(&state.input);
    if (!query) break;
    state.in_flight++;
    state.is_advancing = true;
    const bool is_query =
        resolver_->Answer(*query, state.client, true, [this, connection](const std::string& response) {
          connection->in_flight--;
          connection->output += Frame(response);
          Advance(connection);
        });
    state.is_advancing = false;
    if (!is_query) return Close(&state);
  }
  if (state.has_ended && state.in_flight == 0 && state.output.empty()) return Close(&state);
  loop_->Cancel(state.idle_timer);
  state.idle_timer = loop_->After(kIdleTimeoutMs, [this, connection] { Close(connection.get()); });
  if (!state.output.empty())
    return loop_->Watch(state.socket.get(), EPOLLOUT, [this, connection] { Advance(connection); });
  const bool takes_more = !state.has_ended && state.in_flight < kMaxPipelined;
  loop_->Watch(state.socket.get(), takes_more ? uint32_t{EPOLLIN} : 0, [this, connection] { OnReadable(connection); });
}

void Server::Close(Connection* connection) {
  connections_.Release(connection->client.Host());
  loop_->Cancel(connection->idle_timer);
  loop_->Unwatch(connection->socket.get());
  connection->socket = Fd();
}

}  // namespace balsa::dns
