#include "dns/metrics.h"

#include <cstdio>

namespace balsa::dns {
namespace {

/// 0.25 ms to 8 s.
std::vector<double> SecondBuckets() {
  std::vector<double> buckets;
  for (int power = 0; power < 16; power++) buckets.push_back(0.00025 * (1 << power));
  return buckets;
}

std::vector<double> ByteBuckets() {
  return {0, 100, 200, 300, 400, 511, 1023, 2047, 4095, 8291, 16000, 32000, 48000, 64000};
}

std::string Format(double value) {
  char text[32];
  snprintf(text, sizeof text, "%.15g", value);
  return text;
}

}  // namespace

void Metric::Add(const std::string& labels, double value) {
  Series& series = series_[labels];
  series.sum += value;
  series.count++;
  series.buckets.resize(buckets_.size());
  for (size_t index = 0; index < buckets_.size(); index++) series.buckets[index] += value <= buckets_[index];
}

void Metric::AppendTo(std::string* text) const {
  *text += "# HELP " + name_ + " " + help_ + "\n# TYPE " + name_ + " " + type_ + "\n";
  const auto line = [&](const char* suffix, const std::string& labels, double value) {
    *text += name_ + suffix + (labels.empty() ? "" : "{" + labels + "}") + " " + Format(value) + "\n";
  };
  for (const auto& [labels, series] : series_) {
    if (buckets_.empty()) {
      line("", labels, series.sum);
      continue;
    }
    for (size_t index = 0; index < buckets_.size(); index++)
      line("_bucket", labels + ",le=\"" + Format(buckets_[index]) + "\"", series.buckets[index]);
    line("_bucket", labels + ",le=\"+Inf\"", series.count);
    line("_sum", labels, series.sum);
    line("_count", labels, series.count);
  }
}

Metrics::Metrics()
    : requests("coredns_dns_requests_total", "counter", "Queries"),
      responses("coredns_dns_responses_total", "counter", "Responses by response code"),
      duration("coredns_dns_request_duration_seconds", "histogram", "Time from query to response", SecondBuckets()),
      request_size("coredns_dns_request_size_bytes", "histogram", "Size of queries", ByteBuckets()),
      response_size("coredns_dns_response_size_bytes", "histogram", "Size of responses", ByteBuckets()),
      panics("coredns_panics_total", "counter", "Always 0: a responder that crashes is restarted"),
      cache_hits("coredns_cache_hits_total", "counter", "Queries answered from the cache"),
      cache_misses("coredns_cache_misses_total", "counter", "Queries that the cache could not answer"),
      cache_entries("coredns_cache_entries", "gauge", "Responses in the cache"),
      forward_duration("coredns_proxy_request_duration_seconds", "histogram", "Time an upstream took",
                       SecondBuckets()) {
  panics.Set("", 0);
}

std::string Metrics::Text() const {
  std::string text;
  for (const Metric* metric : {&requests, &responses, &duration, &request_size, &response_size, &panics, &cache_hits,
                               &cache_misses, &cache_entries, &forward_duration})
    metric->AppendTo(&text);
  return text;
}

std::string TypeName(uint16_t type) {
  static const std::map<uint16_t, const char*> kNames = {
      {1, "A"},       {2, "NS"},     {5, "CNAME"},  {6, "SOA"},   {12, "PTR"},   {15, "MX"},    {16, "TXT"},
      {28, "AAAA"},   {33, "SRV"},   {35, "NAPTR"}, {43, "DS"},   {44, "SSHFP"}, {46, "RRSIG"}, {47, "NSEC"},
      {48, "DNSKEY"}, {50, "NSEC3"}, {52, "TLSA"},  {64, "SVCB"}, {65, "HTTPS"}};
  const auto found = kNames.find(type);
  return found == kNames.end() ? "other" : found->second;
}

std::string CodeName(uint8_t code) {
  constexpr const char* kNames[] = {"NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED"};
  return code < std::size(kNames) ? kNames[code] : "RCODE" + std::to_string(code);
}

}  // namespace balsa::dns
