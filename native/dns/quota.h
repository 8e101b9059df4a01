#pragma once

#include <string>
#include <unordered_map>

namespace balsa::dns {

/// Counts what clients hold of something limited, so that a few of them cannot take all of it: a client gets more only
/// while it holds less than what is left.
class Quota {
 public:
  Quota(size_t total, size_t per_client) : total_(total), per_client_(per_client) {}

  bool Take(const std::string& client) {
    const auto found = by_client_.find(client);
    const size_t held = found == by_client_.end() ? 0 : found->second;
    if (held == per_client_ || held >= total_ - used_) return false;
    by_client_[client]++;
    used_++;
    return true;
  }

  void Release(const std::string& client) {
    if (--by_client_[client] == 0) by_client_.erase(client);
    used_--;
  }

  size_t used() const { return used_; }

 private:
  const size_t total_, per_client_;
  size_t used_ = 0;
  std::unordered_map<std::string, size_t> by_client_;
};

}  // namespace balsa::dns
