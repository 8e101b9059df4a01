#include "dns/zone.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>

#include "dns/fd.h"

namespace balsa::dns {
namespace {

constexpr char kApexFile[] = "@";
constexpr char kUpstreamsFile[] = "@upstreams";
constexpr char kRulesFile[] = "@rules";
constexpr uint32_t kPodTtl = 30;
/// Query type, section and size, before each record.
constexpr size_t kEntryHeaderSize = 5;
/// Of a record whose name is a pointer.
constexpr size_t kDataOffset = kQuestionPointer.size() + kRecordFieldsSize;

/// balsad replaces files by renaming, so a mapped one never shrinks.
class MappedFile {
 public:
  explicit MappedFile(const std::string& name) {
    const Fd fd(open(name.c_str(), O_RDONLY));
    struct stat status;
    if (!fd || fstat(fd.get(), &status) != 0) {
      code_ = errno == ENOENT ? kNxDomain : kServFail;
    } else if (status.st_size > 0) {
      void* const start = mmap(nullptr, status.st_size, PROT_READ, MAP_PRIVATE, fd.get(), 0);
      if (start == MAP_FAILED) code_ = kServFail;
      if (start != MAP_FAILED) bytes_ = {static_cast<const char*>(start), static_cast<size_t>(status.st_size)};
    }
  }
  MappedFile(const MappedFile&) = delete;
  ~MappedFile() {
    if (!bytes_.empty()) munmap(const_cast<char*>(bytes_.data()), bytes_.size());
  }

  /// NXDOMAIN if there is no such file, SERVFAIL if it cannot be read.
  Code code() const { return code_; }
  std::string_view bytes() const { return bytes_; }

 private:
  Code code_ = kNoError;
  std::string_view bytes_;
};

Response FindInFile(const std::string& file_name, std::string_view name, uint16_t type) {
  const MappedFile file(file_name);
  return file.code() == kNoError ? FindInZoneFile(file.bytes(), name, type) : Response{file.code()};
}

/// Only such a label of a query becomes part of a file name.
bool IsHostLabel(std::string_view label) {
  return label.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string_view::npos;
}

/// `10-244-0-1` or `fd00--1`: the address is in the name, whether or not a pod has it.
Response FindPod(std::string_view label, uint16_t type) {
  const struct {
    char separator;
    int family;
    uint16_t type;
    size_t size;
  } forms[] = {{'.', AF_INET, kA, 4}, {':', AF_INET6, kAaaa, 16}};
  for (const auto& form : forms) {
    std::string text(label);
    std::replace(text.begin(), text.end(), '-', form.separator);
    char address[16];
    if (!IsHostLabel(label) || inet_pton(form.family, text.c_str(), address) != 1) continue;
    Response found;
    if (type == form.type) found.answers = {EncodeRecord(kQuestionPointer, type, kPodTtl, {address, form.size})};
    return found;
  }
  return {kNxDomain};
}

std::optional<Response> FindReverse(const std::string& name) {
  const auto labels = LabelsOf(name);
  if (labels.size() < 4 || labels.back() != "arpa") return std::nullopt;
  std::string last_byte(labels[0]);
  if (labels[labels.size() - 2] == "ip6") last_byte.append("-").append(labels[1]);
  if (!IsHostLabel(last_byte)) return std::nullopt;
  Response found = FindInFile("@ptr-" + last_byte, name, kPtr);
  if (found.code == kNxDomain) return std::nullopt;
  found.authoritative = found.code == kNoError;
  return found;
}

}  // namespace

Response FindInZoneFile(std::string_view file, std::string_view name, uint16_t type) {
  std::optional<std::string_view> block;
  while (!file.empty() && !block) {
    const size_t start = 1 + static_cast<uint8_t>(file[0]) + 4;
    if (file.size() < start || file.size() - start < Read32(file, start - 4)) return {kServFail};
    const size_t size = Read32(file, start - 4);
    if (file.substr(1, start - 5) == name) block = file.substr(start, size);
    file.remove_prefix(start + size);
  }
  if (!block) return {kNxDomain};
  Response found;
  while (!block->empty()) {
    const size_t size = block->size() < kEntryHeaderSize ? 0 : Read16(*block, 3);
    if (size < kDataOffset || block->size() < kEntryHeaderSize + size) return {kServFail};
    if (const uint16_t answered = Read16(*block, 0); answered == type || answered == kCname)
      ((*block)[2] == 0 ? found.answers : found.additionals).emplace_back(block->substr(kEntryHeaderSize, size));
    block->remove_prefix(kEntryHeaderSize + size);
  }
  return found;
}

std::optional<std::vector<std::string_view>> Zone::LabelsInDomain(const std::string& name) const {
  std::vector<std::string_view> labels;
  std::string_view rest = name;
  for (const std::string_view label : LabelsOf(name)) {
    if (rest == domain_) break;
    labels.push_back(label);
    rest.remove_prefix(label.size() + 1);
  }
  if (rest != domain_) return std::nullopt;
  return labels;
}

Response Zone::Find(const std::string& name, const std::vector<std::string_view>& labels, uint16_t type) const {
  const size_t count = labels.size();
  if (count < 2 || (labels.back() != "svc" && labels.back() != "pod")) return FindInFile(kApexFile, name, type);
  const std::string in_namespace(labels[count - 2]);
  if (!IsHostLabel(in_namespace)) return {kNxDomain};
  if (count > 2 && labels.back() == "svc") {
    const std::string service(labels[count - 3]);
    return IsHostLabel(service) ? FindInFile(service + "." + in_namespace, name, type) : Response{kNxDomain};
  }
  if (const Code code = MappedFile(in_namespace).code(); code != kNoError || count == 2) return {code};
  return count == 3 ? FindPod(labels[0], type) : Response{kNxDomain};
}

std::optional<Response> Zone::Resolve(const std::string& name, uint16_t type) const {
  const auto labels = LabelsInDomain(name);
  if (!labels) return type == kPtr ? FindReverse(name) : std::nullopt;
  Response response = Find(name, *labels, type);
  if (response.answers.empty()) {
    // The apex is written last. Until then nobody knows that a name does not exist, and clients would cache that.
    const Response soa = FindInFile(kApexFile, domain_, kSoa);
    if (soa.answers.empty() || response.code == kServFail) return Response{kServFail};
    response.authorities = {WithName(soa.answers[0], domain_)};
  }
  response.authoritative = true;
  return response;
}

std::string Zone::Upstreams() { return std::string(MappedFile(kUpstreamsFile).bytes()); }

Route Zone::RouteOf(const std::string& name, uint16_t type) {
  const MappedFile rules(kRulesFile);
  // Private names must not go to the host's resolvers because the rules cannot be read.
  if (rules.code() == kServFail) return {.name = name, .upstreams = ""};
  return ApplyRules(rules.bytes(), name, type);
}

}  // namespace balsa::dns
