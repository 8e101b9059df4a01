// CoreDNS's metric names, so that its dashboards and alerts work.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace balsa::dns {

class Metric {
 public:
  /// `buckets`: the upper bounds of a histogram.
  Metric(const char* name, const char* type, const char* help, std::vector<double> buckets = {})
      : name_(name), type_(type), help_(help), buckets_(std::move(buckets)) {}

  /// `labels` as they are between the braces. Adds to a counter, or observes for a histogram.
  void Add(const std::string& labels, double value = 1);
  void Set(const std::string& labels, double value) { series_[labels].sum = value; }
  void AppendTo(std::string* text) const;

 private:
  struct Series {
    double sum = 0;
    uint64_t count = 0;
    std::vector<uint64_t> buckets;
  };

  const std::string name_, type_, help_;
  const std::vector<double> buckets_;
  std::map<std::string, Series> series_;
};

struct Metrics {
  Metrics();
  /// In Prometheus' text format.
  std::string Text() const;

  Metric requests, responses, duration, request_size, response_size, panics;
  Metric cache_hits, cache_misses, cache_entries, forward_duration;
};

/// For labels.
std::string TypeName(uint16_t type);
std::string CodeName(uint8_t code);

}  // namespace balsa::dns
