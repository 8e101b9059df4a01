#include "dns/control.h"

#include <sys/epoll.h>

#include <memory>

#include "dns/stream.h"

namespace balsa::dns {

Control::Control(EventLoop* loop, const Sockets* sockets, Handlers handlers)
    : loop_(loop), sockets_(sockets), handlers_(std::move(handlers)) {
  loop->Watch(sockets->control.get(), EPOLLIN, [this] {
    const auto connection = std::make_shared<Fd>(accept4(sockets_->control.get(), nullptr, nullptr, 0));
    if (!*connection) return;
    // Writes block, but only the sockets can fill the buffer, and their reader is waiting for them.
    const timeval timeout{1, 0};
    setsockopt(connection->get(), SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    loop_->Watch(connection->get(), EPOLLIN, [this, connection] {
      if (!Serve(connection->get())) loop_->Unwatch(connection->get());
    });
  });
}

bool Control::Serve(int connection) {
  char request;
  const ssize_t size = recv(connection, &request, 1, MSG_DONTWAIT);
  if (size != 1) return size < 0 && WouldBlock();
  std::string output;
  switch (request) {
    case kRequestId:
      output = handlers_.id + "\n";
      return SendSome(connection, &output);
    case kRequestMetrics:
      output = handlers_.metrics();
      SendSome(connection, &output);
      return false;
    case kRequestSockets:
      return SendSockets(connection, *sockets_);
    case kRequestStop:
      loop_->Unwatch(sockets_->control.get());
      handlers_.stop();
      return false;
    default:
      return false;
  }
}

}  // namespace balsa::dns
