// The DNS wire format (RFC 1035, EDNS of RFC 6891), as far as answering and forwarding need it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace balsa::dns {

constexpr size_t kHeaderSize = 12;
/// Type, class, TTL and data length, after a record's name.
constexpr size_t kRecordFieldsSize = 10;
constexpr size_t kMinUdpSize = 512;
/// Fits every link's packets, so that responses are not fragmented.
constexpr size_t kMaxUdpSize = 1232;
constexpr size_t kMaxTcpSize = 65535;
/// As a record's name: a compression pointer to the question's.
constexpr std::string_view kQuestionPointer = "\xc0\x0c";

enum Type : uint16_t {
  kA = 1,
  kCname = 5,
  kSoa = 6,
  kPtr = 12,
  kAaaa = 28,
  kOpt = 41,
  kTsig = 250,
  kIxfr = 251,
  kAxfr = 252,
  kAny = 255
};
constexpr uint16_t kClassIn = 1;

enum Code : uint8_t {
  kNoError = 0,
  kFormErr = 1,
  kServFail = 2,
  kNxDomain = 3,
  kNotImp = 4,
  kRefused = 5,
  kBadVers = 16,
};

struct Query {
  uint16_t id = 0;
  /// In wire format and lower case.
  std::string name;
  uint16_t type = 0;
  uint16_t dns_class = 0;
  /// As the client wrote it. Resolvers that vary the case of letters expect it back.
  std::string question;
  bool recursion_desired = false;
  bool checking_disabled = false;
  /// The client wants to know whether the answer was validated (RFC 6840, section 5.7).
  bool authentic_data = false;
  /// A TSIG covers all bytes of the query and of its response, so neither can be changed or shared.
  bool is_signed = false;
  bool has_edns = false;
  uint16_t udp_size = 0;
  uint8_t edns_version = 0;
  bool dnssec_ok = false;
  /// Why the query cannot be answered. Then only `id` is set.
  Code error = kNoError;
};

/// Each section is a list of records in wire format.
struct Response {
  Code code = kNoError;
  bool authoritative = false;
  std::vector<std::string> answers{};
  std::vector<std::string> authorities{};
  std::vector<std::string> additionals{};
};

/// A record within a message.
struct Record {
  std::string name;
  uint16_t type;
  /// The offset of its type.
  size_t fields;
  size_t end;
};

/// Big-endian. The caller has checked the bounds.
uint16_t Read16(std::string_view bytes, size_t at);
uint32_t Read32(std::string_view bytes, size_t at);
void Write16(std::string* bytes, size_t at, uint16_t value);
void Write32(std::string* bytes, size_t at, uint32_t value);
void Append16(std::string* bytes, size_t value);

std::string LowerCase(std::string_view text);
/// `a.b` in wire format; nothing if a label is empty or too long.
std::optional<std::string> EncodeName(std::string_view text);
/// The labels of a valid, uncompressed name.
std::vector<std::string_view> LabelsOf(std::string_view name);
/// Returns the name at `*at` without compression, and moves `*at` behind it.
std::optional<std::string> ReadName(std::string_view message, size_t* at);
/// The records of all sections of a message with one question; nothing if it is malformed.
std::optional<std::vector<Record>> ReadRecords(std::string_view message);
/// The code, the answers and the SOA of a response, with all names written out, so that they can go into another
/// message. SERVFAIL if it is malformed, or truncated to nothing.
Response ExpandResponse(std::string_view message);
/// The target of the first answer, if that is a CNAME. Its name must be kQuestionPointer.
std::optional<std::string> AliasTarget(const Response& response);

/// Nothing for what gets no response: a scrap, or a response, which could start a loop.
std::optional<Query> ParseQuery(std::string_view message);
/// A recursive query without EDNS.
Query MakeQuery(const std::string& name, uint16_t type);
/// Has no EDNS options: those, such as cookies, concern one hop only (RFC 6891, section 6.1.1).
std::string EncodeQuery(const Query& query);
std::string EncodeRecord(std::string_view name, uint16_t type, uint32_t ttl, std::string_view data);
/// For a record that answers another name than the question's.
std::string WithName(const std::string& record, const std::string& name);
/// At most `limit` bytes. The client is told to retry over TCP unless only additional records are left out.
std::string EncodeResponse(const Query& query, const Response& response, size_t limit);
/// For a query that could not be read.
std::string EncodeError(const Query& query);
/// Cuts an upstream's response as EncodeResponse does. The answers that fit stay, for clients that never use TCP.
std::string Truncate(const Query& query, std::string_view message, size_t limit);
/// Leaves only extended errors (RFC 8914) among the EDNS options of an upstream's response.
void RemoveHopOptions(std::string* message);

bool IsTruncated(std::string_view message);
bool RepeatsQuestion(const Query& query, std::string_view message);
/// Whether `message` is a response to `query`, which was sent with `id`.
bool IsResponseTo(const Query& query, uint16_t id, std::string_view message);
uint8_t CodeOf(std::string_view message);

}  // namespace balsa::dns
