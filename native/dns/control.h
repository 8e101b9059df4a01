#pragma once

#include <functional>
#include <string>

#include "dns/event_loop.h"
#include "dns/sockets.h"

namespace balsa::dns {

/// Requests on the control socket, one byte each. Responders of different versions use them with each other.
enum Request : char {
  /// Returns the responder's id and a newline. The connection stays open, so that balsad sees the responder end.
  kRequestId = 'i',
  /// Returns the metrics and closes.
  kRequestMetrics = 'm',
  /// Returns the listening sockets.
  kRequestSockets = 's',
  /// The next responder serves: finish the queries in flight and exit.
  kRequestStop = 'q',
};

/// Serves the control socket, which only root can reach.
class Control {
 public:
  struct Handlers {
    std::string id;
    std::function<std::string()> metrics;
    std::function<void()> stop;
  };

  Control(EventLoop* loop, const Sockets* sockets, Handlers handlers);

 private:
  /// False: close the connection.
  bool Serve(int connection);

  EventLoop* const loop_;
  const Sockets* const sockets_;
  const Handlers handlers_;
};

}  // namespace balsa::dns
