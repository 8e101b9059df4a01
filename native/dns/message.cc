#include "dns/message.h"

#include <algorithm>
#include <unordered_map>

namespace balsa::dns {
namespace {

constexpr uint16_t kResponseFlag = 0x8000;
constexpr uint16_t kAuthoritativeFlag = 0x0400;
constexpr uint16_t kTruncatedFlag = 0x0200;
constexpr uint16_t kRecursionDesiredFlag = 0x0100;
constexpr uint16_t kRecursionAvailableFlag = 0x0080;
constexpr uint16_t kAuthenticDataFlag = 0x0020;
constexpr uint16_t kCheckingDisabledFlag = 0x0010;
constexpr uint16_t kExtendedErrorOption = 15;
constexpr size_t kMaxPointerOffset = 0x3fff;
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

/// Empty for a query without EDNS.
std::string EncodeOpt(const Query& query, Code code = kNoError) {
  if (!query.has_edns) return "";
  const uint32_t ttl = static_cast<uint32_t>(code >> 4) << 24 | (query.dnssec_ok ? kDnssecOkFlag : 0);
  std::string opt = EncodeRecord(std::string(1, '\0'), kOpt, ttl, "");
  Write16(&opt, 3, kMaxUdpSize);
  return opt;
}

/// The flags that a response repeats.
uint16_t RepeatedFlags(const Query& query) {
  return (query.recursion_desired ? kRecursionDesiredFlag : 0) | (query.checking_disabled ? kCheckingDisabledFlag : 0);
}

/// The size of the name that `bytes` begin with; 0 if it is compressed or malformed.
size_t PlainNameSize(std::string_view bytes) {
  for (size_t at = 0; at < bytes.size() && static_cast<uint8_t>(bytes[at]) <= kMaxLabelSize; at += bytes[at] + 1)
    if (bytes[at] == 0) return at + 1;
  return 0;
}

/// Where a message has each name and each of its parents.
using NameOffsets = std::unordered_map<std::string_view, size_t>;

void AppendName(std::string* message, std::string_view name, NameOffsets* offsets) {
  for (; name[0] != 0; name.remove_prefix(name[0] + 1)) {
    if (const auto known = offsets->find(name); known != offsets->end())
      return Append16(message, 0xc000 | known->second);
    if (message->size() <= kMaxPointerOffset) offsets->emplace(name, message->size());
    message->append(name.substr(0, name[0] + 1));
  }
  *message += '\0';
}

/// Compresses the record's name and a CNAME's target. Returns false, and appends nothing, beyond `limit` bytes.
bool AppendRecord(std::string* message, std::string_view record, size_t limit, NameOffsets* offsets) {
  const size_t start = message->size(), name_size = PlainNameSize(record);
  if (name_size > 0) AppendName(message, record.substr(0, name_size), offsets);
  if (name_size == 0) message->append(record.substr(0, kQuestionPointer.size()));
  record.remove_prefix(name_size > 0 ? name_size : kQuestionPointer.size());
  const std::string_view data = record.substr(std::min(record.size(), kRecordFieldsSize));
  if (!data.empty() && Read16(record, 0) == kCname && PlainNameSize(data) == data.size()) {
    const size_t data_at = message->append(record.substr(0, kRecordFieldsSize)).size();
    AppendName(message, data, offsets);
    Write16(message, data_at - 2, message->size() - data_at);
  } else {
    message->append(record);
  }
  if (message->size() <= limit) return true;
  message->resize(start);
  return false;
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

Response ExpandResponse(std::string_view message) {
  const auto records = ReadRecords(message);
  if (!records || (IsTruncated(message) && Read16(message, 6) == 0)) return {kServFail};
  Response response{static_cast<Code>(CodeOf(message))};
  for (size_t index = 0; index < records->size(); index++) {
    const Record& record = (*records)[index];
    const bool is_answer = index < Read16(message, 6);
    if (!is_answer && record.type != kSoa) continue;
    const auto data = ExpandData(message, record);
    if (!data) return {kServFail};
    auto& section = is_answer ? response.answers : response.authorities;
    section.push_back(EncodeRecord(record.name, record.type, Read32(message, record.fields + 4), *data));
  }
  return response;
}

std::optional<std::string> AliasTarget(const Response& response) {
  if (response.answers.empty() || Read16(response.answers[0], kQuestionPointer.size()) != kCname) return std::nullopt;
  size_t at = kQuestionPointer.size() + kRecordFieldsSize;
  return ReadName(response.answers[0], &at);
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
  query.checking_disabled = (flags & kCheckingDisabledFlag) != 0;
  query.authentic_data = (flags & kAuthenticDataFlag) != 0;
  for (const Record& record : *records) {
    if (record.type == kTsig) query.is_signed = true;
    if (record.type != kOpt) continue;
    const uint32_t ttl = Read32(message, record.fields + 4);
    query.has_edns = true;
    query.udp_size = Read16(message, record.fields + 2);
    query.edns_version = ttl >> 16;
    query.dnssec_ok = (ttl & kDnssecOkFlag) != 0;
  }
  return query;
}

Query MakeQuery(const std::string& name, uint16_t type) {
  Query query{
      .name = LowerCase(name), .type = type, .dns_class = kClassIn, .question = name, .recursion_desired = true};
  Append16(&query.question, type);
  Append16(&query.question, kClassIn);
  return query;
}

std::string EncodeQuery(const Query& query) {
  std::string header = Header(query.id, RepeatedFlags(query) | (query.authentic_data ? kAuthenticDataFlag : 0), 1);
  Write16(&header, 10, query.has_edns ? 1 : 0);
  return header + query.question + EncodeOpt(query);
}

std::string EncodeRecord(std::string_view name, uint16_t type, uint32_t ttl, std::string_view data) {
  std::string record(name);
  for (const size_t field : {size_t{type}, size_t{kClassIn}, size_t{ttl >> 16}, size_t{ttl}, data.size()})
    Append16(&record, field);
  return record.append(data);
}

std::string WithName(const std::string& record, const std::string& name) {
  return record.starts_with(kQuestionPointer) ? name + record.substr(kQuestionPointer.size()) : record;
}

std::string EncodeResponse(const Query& query, const Response& response, size_t limit) {
  const std::string opt = EncodeOpt(query, response.code);
  uint16_t flags = kResponseFlag | kRecursionAvailableFlag | RepeatedFlags(query) | (response.code & 0xf);
  if (response.authoritative) flags |= kAuthoritativeFlag;
  std::string message = Header(query.id, flags, 1) + query.question;
  NameOffsets offsets;
  size_t count_at = 6;
  for (const auto* section : {&response.answers, &response.authorities, &response.additionals}) {
    size_t count = 0;
    while (count < section->size() && AppendRecord(&message, (*section)[count], limit - opt.size(), &offsets)) count++;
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

std::string Truncate(const Query& query, std::string_view message, size_t limit) {
  if (message.size() <= limit) return std::string(message);
  const auto records = ReadRecords(message);
  if (!records) return EncodeResponse(query, {kServFail}, limit);
  const std::string opt = EncodeOpt(query);
  const size_t answers = Read16(message, 6), needed = answers + Read16(message, 8);
  size_t kept = 0;
  while (kept < needed && (*records)[kept].end + opt.size() <= limit) kept++;
  // Compression pointers lead backwards, so they stay valid.
  std::string cut(message.substr(0, kept == 0 ? kHeaderSize + query.question.size() : (*records)[kept - 1].end));
  if (kept < needed || query.is_signed) Write16(&cut, 2, Read16(cut, 2) | kTruncatedFlag);
  Write16(&cut, 6, std::min(kept, answers));
  Write16(&cut, 8, kept - std::min(kept, answers));
  Write16(&cut, 10, query.has_edns ? 1 : 0);
  return cut + opt;
}

void RemoveHopOptions(std::string* message) {
  const auto records = ReadRecords(*message);
  if (!records) return;
  const size_t first_additional = records->size() - Read16(*message, 10);
  for (size_t index = first_additional; index < records->size(); index++) {
    const Record& opt = (*records)[index];
    if (opt.type != kOpt) continue;
    const size_t start = opt.fields + kRecordFieldsSize;
    std::string kept;
    for (size_t at = start, size = 0; at + 4 <= opt.end; at += size) {
      size = 4 + Read16(*message, at + 2);
      if (Read16(*message, at) == kExtendedErrorOption && at + size <= opt.end) kept += message->substr(at, size);
    }
    if (start + kept.size() == opt.end) return;
    // Later additional records would move, which breaks pointers among them, so they are left out.
    message->replace(start, std::string::npos, kept);
    Write16(message, start - 2, kept.size());
    return Write16(message, 10, index + 1 - first_additional);
  }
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
