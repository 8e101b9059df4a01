#pragma once

#include <memory>

#include "dns/event_loop.h"
#include "dns/quota.h"
#include "dns/resolver.h"
#include "dns/sockets.h"

namespace balsa::dns {

/// Serves queries over UDP and TCP.
class Server {
 public:
  Server(EventLoop* loop, Resolver* resolver, const Sockets* sockets);

  /// Leaves new queries and connections to the next responder. Those in flight are still answered.
  void StopListening();
  bool idle() const { return connections_.used() == 0 && resolver_->idle(); }

 private:
  struct Connection;
  using Shared = std::shared_ptr<Connection>;

  void OnDatagrams(int fd);
  void Accept();
  void OnReadable(const Shared& connection);
  /// Sends what is ready, starts the queries that there is room for, and waits for what comes next.
  void Advance(const Shared& connection);
  void Close(Connection* connection);

  EventLoop* const loop_;
  Resolver* const resolver_;
  const Sockets* const sockets_;
  Quota connections_{1000, 250};
};

}  // namespace balsa::dns
