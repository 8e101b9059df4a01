// Non-blocking reads and writes on a stream socket, and DNS messages on one.
#pragma once

#include <sys/socket.h>

#include <cerrno>
#include <optional>
#include <string>

#include "dns/message.h"

namespace balsa::dns {

inline bool WouldBlock() { return errno == EAGAIN || errno == EINTR; }

/// Sends and removes as much of `output` as the socket takes. False: the connection has failed.
inline bool SendSome(int fd, std::string* output) {
  if (output->empty()) return true;
  const ssize_t sent = send(fd, output->data(), output->size(), MSG_NOSIGNAL);
  if (sent > 0) output->erase(0, sent);
  return sent >= 0 || WouldBlock();
}

/// Appends what has arrived. False: no more will.
inline bool ReceiveSome(int fd, std::string* input) {
  char buffer[4096];
  const ssize_t received = recv(fd, buffer, sizeof buffer, 0);
  if (received > 0) input->append(buffer, received);
  return received > 0 || (received < 0 && WouldBlock());
}

/// A message as it goes over TCP: behind its size.
inline std::string Frame(std::string_view message) {
  std::string frame;
  Append16(&frame, message.size());
  return frame.append(message);
}

/// Removes the first message from `input`, if it is complete.
inline std::optional<std::string> TakeFrame(std::string* input) {
  if (input->size() < 2 || input->size() - 2 < Read16(*input, 0)) return std::nullopt;
  std::string message = input->substr(2, Read16(*input, 0));
  input->erase(0, message.size() + 2);
  return message;
}

}  // namespace balsa::dns
