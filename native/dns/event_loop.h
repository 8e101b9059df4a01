#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <unordered_map>

#include "dns/fd.h"

namespace balsa::dns {

/// Monotonic.
double NowSeconds();
inline int64_t NowMs() { return static_cast<int64_t>(NowSeconds() * 1000); }

/// Prints `what` with errno's text, and ends the process.
[[noreturn]] void Fail(const char* what);

/// Level-triggered epoll, and timers. A callback may be called when its socket has nothing after all.
class EventLoop {
 public:
  using Callback = std::function<void()>;
  /// When it is due, and a number of its own.
  using Timer = std::pair<int64_t, uint64_t>;

  EventLoop();

  /// `events`: EPOLLIN, EPOLLOUT, both or none. Replaces an earlier watch of `fd`.
  void Watch(int fd, uint32_t events, Callback callback);
  /// Before `fd` is closed.
  void Unwatch(int fd);
  Timer After(int64_t ms, Callback callback);
  void Cancel(const Timer& timer) { timers_.erase(timer); }
  /// Waits for events or the next timer, and gives each ready socket one turn.
  void RunOnce();

 private:
  Fd epoll_;
  std::unordered_map<int, Callback> watches_;
  std::map<Timer, Callback> timers_;
  uint64_t last_timer_ = 0;
};

}  // namespace balsa::dns
