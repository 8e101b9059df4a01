#include "dns/event_loop.h"

#include <sys/epoll.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>

namespace balsa::dns {

double NowSeconds() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

void Fail(const char* what) {
  perror(what);
  _Exit(1);
}

EventLoop::EventLoop() : epoll_(epoll_create1(0)) {
  if (!epoll_) Fail("epoll_create1");
}

void EventLoop::Watch(int fd, uint32_t events, Callback callback) {
  epoll_event event{events, {.fd = fd}};
  if (epoll_ctl(epoll_.get(), watches_.contains(fd) ? EPOLL_CTL_MOD : EPOLL_CTL_ADD, fd, &event) != 0)
    Fail("epoll_ctl");
  watches_[fd] = std::move(callback);
}

void EventLoop::Unwatch(int fd) {
  if (watches_.erase(fd) > 0) epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, fd, nullptr);
}

EventLoop::Timer EventLoop::After(int64_t ms, Callback callback) {
  return timers_.emplace(Timer{NowMs() + ms, ++last_timer_}, std::move(callback)).first->first;
}

void EventLoop::RunOnce() {
  const int64_t timeout_ms = timers_.empty() ? -1 : std::max<int64_t>(0, timers_.begin()->first.first - NowMs());
  epoll_event events[256];
  const int count = epoll_wait(epoll_.get(), events, std::size(events), static_cast<int>(timeout_ms));
  if (count < 0 && errno != EINTR) Fail("epoll_wait");
  for (int index = 0; index < count; index++) {
    const auto watch = watches_.find(int{events[index].data.fd});
    if (watch == watches_.end()) continue;
    // A copy, since it may replace or remove its own watch.
    const Callback callback = watch->second;
    callback();
  }
  while (!timers_.empty() && timers_.begin()->first.first <= NowMs()) timers_.extract(timers_.begin()).mapped()();
}

}  // namespace balsa::dns
