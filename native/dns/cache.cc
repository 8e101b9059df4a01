#include "dns/cache.h"

#include <algorithm>

namespace balsa::dns {
namespace {

std::string KeyOf(const Query& query, size_t source) {
  std::string key = query.name;
  Append16(&key, query.type);
  Append16(&key, query.dns_class);
  for (const bool flag :
       {query.has_edns, query.dnssec_ok, query.recursion_desired, query.checking_disabled, query.authentic_data})
    key += flag ? '1' : '0';
  return source == 0 ? key : key + std::to_string(source);
}

}  // namespace

std::optional<std::string> Cache::Get(const Query& query, int64_t now_ms, size_t source) {
  const std::string key = KeyOf(query, source);
  const auto found = index_.find(key);
  if (found == index_.end() || query.is_signed) return std::nullopt;
  const Entry& entry = *found->second;
  if (now_ms >= entry.expires_at_ms) {
    Remove(key);
    return std::nullopt;
  }
  entries_.splice(entries_.begin(), entries_, found->second);
  std::string message = entry.message;
  Write16(&message, 0, query.id);
  message.replace(kHeaderSize, query.question.size(), query.question);
  const auto age = static_cast<uint32_t>((now_ms - entry.stored_at_ms) / 1000);
  for (const size_t at : entry.ttl_offsets) Write32(&message, at, Read32(message, at) - age);
  return message;
}

void Cache::Put(const Query& query, const std::string& message, int64_t now_ms, size_t source) {
  const auto records = ReadRecords(message);
  if (query.is_signed || !records || !RepeatsQuestion(query, message) || IsTruncated(message)) return;
  if (CodeOf(message) != kNoError && CodeOf(message) != kNxDomain) return;
  uint32_t ttl = max_ttl_;
  bool has_soa = false;
  std::vector<uint16_t> ttl_offsets;
  for (const Record& record : *records) {
    if (record.type == kOpt) continue;
    ttl_offsets.push_back(record.fields + 4);
    ttl = std::min(ttl, Read32(message, record.fields + 4));
    if (record.type != kSoa || record.end < record.fields + kRecordFieldsSize + 4) continue;
    has_soa = true;
    ttl = std::min(ttl, Read32(message, record.end - 4));
  }
  // Without an SOA nobody says how long a negative answer holds (RFC 2308).
  if (ttl == 0 || ttl_offsets.empty() || ((Read16(message, 6) == 0 || CodeOf(message) == kNxDomain) && !has_soa))
    return;
  const std::string key = KeyOf(query, source);
  Remove(key);
  entries_.push_front({key, message, std::move(ttl_offsets), now_ms, now_ms + int64_t{ttl} * 1000});
  index_[entries_.front().key] = entries_.begin();
  bytes_ += message.size() + kEntryOverhead;
  while (bytes_ > max_bytes_) Remove(entries_.back().key);
}

void Cache::Remove(const std::string& key) {
  const auto found = index_.find(key);
  if (found == index_.end()) return;
  const auto entry = found->second;
  bytes_ -= entry->message.size() + kEntryOverhead;
  index_.erase(found);
  entries_.erase(entry);
}

}  // namespace balsa::dns
