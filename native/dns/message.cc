#include "dns/message.h"

#include <algorithm>

namespace balsa::dns {
namespace {

constexpr uint16_t kResponseFlag = 0x8000;
constexpr uint16_t kAuthoritativeFlag = 0x0400;
constexpr uint16_t kTruncatedFlag = 0x0200;
constexpr uint16_t kRecursionDesiredFlag = 0x0100;
constexpr uint16_t kRecursionAvailableFlag = 0x0080;
constexpr uint32_t kDnssecOkFlag = 0x8000;
constexpr size_t kMaxLabelSize = 63;
constexpr size_t kMaxNameSize = 255;

/// The types whose data may have compressed names (RFC 3597, section 4), and where.
struct NamesInData {
  uint16_t type;
  size_t offset;
  int count;
};
constexpr NamesInData kNamesInData[] = {
    {2 /* NS */, 0, 1}, {kCname, 0, 1}, {kSoa, 0, 2}, {kPtr, 0, 1}, {15 /* MX */, 2, 1}, {33 /* SRV */, 6, 1},
};

std::string Header(uint16_t id, uint16_t flags, uint16_t questions) {
  std::string header(kHeaderSize, '\0');
  Write16(&header, 0, id);
  Write16(&header, 2, flags);
  Write16(&header, 4, questions);
  return header;
}

std::optional<std::string> ExpandData(std::string_view message, const Record& record) {
  size_t at = record.fields + kRecordFieldsSize;
  std::string data;
  for (const NamesInData& names : kNamesInData) {
    if (names.type != record.type) continue;
    data = message.substr(at, names.offset);
    at += names.offset;
    for (int index = 0; index < names.count; index++) {
      const auto name = ReadName(message, &at);
      if (!name || at > record.end) return std::nullopt;
      data += *name;
    }
  }
  return data.append(message.substr(at, record.end - at));
}

}  // namespace

uint16_t Read16(std::string_view bytes, size_t at) {
  return static_cast<uint8_t>(bytes[at]) << 8 | static_cast<uint8_t>(bytes[at + 1]);
}

uint32_t Read32(std::string_view bytes, size_t at) {
  return static_cast<uint32_t>(Read16(bytes, at)) << 16 | Read16(bytes, at + 2);
}

void Write16(std::string* bytes, size_t at, uint16_t value) {
  (*bytes)[at] = static_cast<char>(value >> 8);
  (*bytes)[at + 1] = static_cast<char>(value);
}

void Write32(std::string* bytes, size_t at, uint32_t value) {
  Write16(bytes, at, value >> 16);
  Write16(bytes, at + 2, value);
}

void Append16(std::string* bytes, size_t value) {
  bytes->append(2, '\0');
  Write16(bytes, bytes->size() - 2, value);
}

std::string LowerCase(std::string_view text) {
  std::string lower(text);
  for (char& each : lower)
    if (each >= 'A' && each <= 'Z') each += 'a' - 'A';
  return lower;
}

std::optional<std::string> EncodeName(std::string_view text) {
  std::string name;
  while (!text.empty()) {
    const std::string_view label = text.substr(0, text.find('.'));
    if (label.empty() || label.size() > kMaxLabelSize) return std::nullopt;
    name.append(1, static_cast<char>(label.size())).append(label);
    text.remove_prefix(std::min(text.size(), label.size() + 1));
  }
  if (name.size() >= kMaxNameSize) return std::nullopt;
  return name + '\0';
}

std::vector<std::string_view> LabelsOf(std::string_view name) {
  std::vector<std::string_view> labels;
  for (size_t at = 0; name[at] != 0; at += name[at] + 1) labels.push_back(name.substr(at + 1, name[at]));
  return labels;
}

std::optional<std::string> ReadName(std::string_view message, size_t* at) {
  std::string name;
  size_t next = *at;
  std::optional<size_t> end;
  // A step is a label or a pointer. No valid name takes more, and a loop of pointers ends here.
  for (size_t steps = 0; steps < kMaxNameSize && next < message.size(); steps++) {
    const uint8_t size = message[next];
    if (size >= 0xc0 && next + 2 <= message.size()) {
      end = end.value_or(next + 2);
      next = Read16(message, next) & 0x3fff;
      continue;
    }
    if (size > kMaxLabelSize || next + 1 + size > message.size() || name.size() + 1 + size > kMaxNameSize) break;
    name += message.substr(next, size + 1);
    next += size + 1;
    if (size > 0) continue;
    *at = end.value_or(next);
    return name;
  }
  return std::nullopt;
}

std::optional<std::vector<Record>> ReadRecords(std::string_view message) {
  size_t at = kHeaderSize;
  if (!ReadName(message, &at) || Read16(message, 4) != 1 || (at += 4) > message.size()) return std::nullopt;
  std::vector<Record> records;
  for (int left = Read16(message, 6) + Read16(message, 8) + Read16(message, 10); left > 0; left--) {
    auto name = ReadName(message, &at);
    if (!name || at + kRecordFieldsSize > message.size()) return std::nullopt;
    const size_t end = at + kRecordFieldsSize + Read16(message, at + 8);
    if (end > message.size()) return std::nullopt;
    records.push_back({std::move(*name), Read16(message, at), at, end});
    at = end;
  }
  return records;
}

std::vector<std::string> ExpandAnswers(std::string_view message) {
  std::vector<std::string> answers;
  const auto records = ReadRecords(message);
  for (size_t index = 0; records && index < Read16(message, 6); index++) {
    const Record& record = (*records)[index];
    if (const auto data = ExpandData(message, record))
      answers.push_back(EncodeRecord(record.name, record.type, Read32(message, record.fields + 4), *data));
  }
  return answers;
}

std::optional<Query> ParseQuery(std::string_view message) {
  if (message.size() < kHeaderSize) return std::nullopt;
  const uint16_t flags = Read16(message, 2);
  if ((flags & kResponseFlag) != 0) return std::nullopt;
  Query query;
  query.id = Read16(message, 0);
  size_t at = kHeaderSize;
  const auto name = ReadName(message, &at);
  const auto records = ReadRecords(message);
  // A compressed question could not be repeated in a response with another header.
  if (!name || !records || message.substr(kHeaderSize, at - kHeaderSize) != *name) query.error = kFormErr;
  if ((flags >> 11 & 0xf) != 0) query.error = kNotImp;
  if (query.error != kNoError) return query;
  query.name = LowerCase(*name);
  query.type = Read16(message, at);
  query.dns_class = Read16(message, at + 2);
  query.question = message.substr(kHeaderSize, name->size() + 4);
  query.recursion_desired = (flags & kRecursionDesiredFlag) != 0;
  for (const Record& record : *records) {
    if (record.type != kOpt) continue;
    const uint32_t ttl = Read32(message, record.fields + 4);
    query.has_edns = true;
    query.udp_size = Read16(message, record.fields + 2);
    query.edns_version = ttl >> 16;
    query.dnssec_ok = (ttl & kDnssecOkFlag) != 0;
  }
  return query;
}

std::string EncodeQuery(std::string_view name, uint16_t type) {
  std::string message = Header(0, kRecursionDesiredFlag, 1).append(name);
  Append16(&message, type);
  Append16(&message, kClassIn);
  return message;
}

std::string EncodeRecord(std::string_view name, uint16_t type, uint32_t ttl, std::string_view data) {
  std::string record(name);
  for (const size_t field : {size_t{type}, size_t{kClassIn}, size_t{ttl >> 16}, size_t{ttl}, data.size()})
    Append16(&record, field);
  return record.append(data);
}

std::string EncodeResponse(const Query& query, const Response& response, size_t limit) {
  std::string opt;
  if (query.has_edns) {
    opt = EncodeRecord(std::string(1, '\0'), kOpt, static_cast<uint32_t>(response.code >> 4) << 24, "");
    Write16(&opt, 3, kMaxUdpSize);
  }
  uint16_t flags = kResponseFlag | kRecursionAvailableFlag | (response.code & 0xf);
  if (response.authoritative) flags |= kAuthoritativeFlag;
  if (query.recursion_desired) flags |= kRecursionDesiredFlag;
  std::string message = Header(query.id, flags, 1) + query.question;
  size_t count_at = 6;
  for (const auto* section : {&response.answers, &response.authorities, &response.additionals}) {
    size_t count = 0;
    for (; count < section->size() && message.size() + (*section)[count].size() + opt.size() <= limit; count++)
      message += (*section)[count];
    Write16(&message, count_at, count);
    count_at += 2;
    if (count == section->size() || section == &response.additionals) continue;
    Write16(&message, 2, flags | kTruncatedFlag);
    break;
  }
  if (query.has_edns) Write16(&message, 10, Read16(message, 10) + 1);
  return message + opt;
}

std::string EncodeError(const Query& query) { return Header(query.id, kResponseFlag | query.error, 0); }

std::string Truncate(const Query& query, std::string_view message) {
  return Header(query.id, Read16(message, 2) | kTruncatedFlag, 1) + query.question;
}

bool IsTruncated(std::string_view message) { return (Read16(message, 2) & kTruncatedFlag) != 0; }

bool RepeatsQuestion(const Query& query, std::string_view message) {
  const size_t name_end = kHeaderSize + query.name.size();
  return message.size() >= name_end + 4 && Read16(message, 4) == 1 &&
         LowerCase(message.substr(kHeaderSize, query.name.size())) == query.name &&
         Read16(message, name_end) == query.type && Read16(message, name_end + 2) == query.dns_class;
}

bool IsResponseTo(const Query& query, uint16_t id, std::string_view message) {
  if (message.size() < kHeaderSize || Read16(message, 0) != id || (Read16(message, 2) & kResponseFlag) == 0)
    return false;
  // Some errors come without the question.
  return Read16(message, 4) == 0 || RepeatsQuestion(query, message);
}

uint8_t CodeOf(std::string_view message) { return Read16(message, 2) & 0xf; }

}  // namespace balsa::dns
