#include "store/sync_mark.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <vector>

#include "store/coding.h"
#include "store/spare_files.h"

namespace balsa {

namespace {

constexpr const char* kMark = "/synced";
constexpr const char* kManifestMark = "/synced-manifest";
constexpr std::string_view kManifestPrefix = "MANIFEST-";

/// Returns as much of a file's first `limit` bytes as can be read.
std::string ReadFileStart(const std::string& path, uint64_t limit) {
  int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return "";
  std::string bytes(limit, '\0');
  ssize_t size = ::pread(fd, bytes.data(), bytes.size(), 0);
  ::close(fd);
  bytes.resize(static_cast<size_t>(std::max<ssize_t>(size, 0)));
  return bytes;
}

/// Writes `bytes` and their checksum in place.
rocksdb::Status WriteMark(const std::string& path, std::string bytes) {
  int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  // The mark may be behind, so a full disk is no failure.
  if (fd < 0) return IsDiskFull(errno) ? rocksdb::Status::OK() : rocksdb::Status::IOError(path, std::strerror(errno));
  AppendLittle32(&bytes, Crc32c(0, bytes));
  int failed = ::pwrite(fd, bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(bytes.size()) ? 0 : errno != 0 ? errno : EIO;
  ::close(fd);
  return failed == 0 || IsDiskFull(failed) ? rocksdb::Status::OK() : rocksdb::Status::IOError(path, std::strerror(failed));
}

/// Empty for a mark that proves nothing: a checkpoint has none, a power cut may leave it empty, and it may be damaged itself.
std::string ReadMark(const std::string& path, size_t size) {
  std::string bytes = ReadFileStart(path, size + 4);
  // Releases up to 0.3.0 write no checksum.
  if (bytes.size() == size) return bytes;
  std::string mark = bytes.substr(0, size);
  return bytes.size() == size + 4 && ReadLittle32(bytes.data() + size) == Crc32c(0, mark) ? mark : "";
}

std::string ManifestName(uint64_t number) {
  std::string digits = std::to_string(number);
  return std::string(kManifestPrefix) + std::string(6 - std::min<size_t>(digits.size(), 6), '0') + digits;
}

/// Names of the write-ahead logs in a directory, for people.
std::string WriteAheadLogs(const std::string& directory) {
  std::vector<std::string> names;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(directory, error)) {
    if (entry.path().extension() == ".log") names.push_back(entry.path().filename().string());
  }
  std::sort(names.begin(), names.end());
  std::string text;
  for (const std::string& name : names) text += (text.empty() ? "" : ", ") + name;
  return text.empty() ? "no .log file is left" : text;
}

}  // namespace

rocksdb::Status WriteSyncMark(const std::string& directory, uint64_t sequence) {
  std::string bytes;
  AppendLittle64(&bytes, sequence);
  return WriteMark(directory + kMark, std::move(bytes));
}

bool HasSyncMark(const std::string& directory) { return ::access((directory + kMark).c_str(), F_OK) == 0 || errno != ENOENT; }

rocksdb::Status CheckSyncMark(const std::string& directory, uint64_t sequence) {
  std::string mark = ReadMark(directory + kMark, 8);
  if (mark.empty() || ReadLittle64(mark.data()) <= sequence) return rocksdb::Status::OK();
  return rocksdb::Status::Corruption("a write-ahead log has lost writes that were on disk (" + WriteAheadLogs(directory) + ")");
}

rocksdb::Status WriteManifestMark(const std::string& directory, uint64_t number, uint64_t size) {
  std::string manifest = ReadFileStart(directory + "/" + ManifestName(number), size);
  std::string bytes;
  AppendLittle64(&bytes, number);
  AppendLittle64(&bytes, manifest.size());
  AppendLittle32(&bytes, Crc32c(0, manifest));
  return WriteMark(directory + kManifestMark, std::move(bytes));
}

rocksdb::Status CheckManifestMark(const std::string& directory) {
  std::string mark = ReadMark(directory + kManifestMark, 20);
  if (mark.empty()) return rocksdb::Status::OK();
  uint64_t number = ReadLittle64(mark.data());
  std::string name = ManifestName(number);
  // A file that cannot be opened now may well be intact.
  for (const std::string& path : {directory + "/CURRENT", directory + "/" + name}) {
    int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0 && errno != ENOENT) return rocksdb::Status::IOError(path, std::strerror(errno));
    if (fd >= 0) ::close(fd);
  }
  std::string current = ReadFileStart(directory + "/CURRENT", 64);
  if (current != name + "\n") {
    uint64_t named = current.starts_with(kManifestPrefix) ? std::strtoull(current.c_str() + kManifestPrefix.size(), nullptr, 10) : 0;
    bool newer = named > number && ::access((directory + "/" + ManifestName(named)).c_str(), F_OK) == 0;
    return newer ? rocksdb::Status::OK() : rocksdb::Status::Corruption("the file CURRENT does not have the line " + name);
  }
  if (Crc32c(0, ReadFileStart(directory + "/" + name, ReadLittle64(mark.data() + 8))) == ReadLittle32(mark.data() + 16)) {
    return rocksdb::Status::OK();
  }
  return rocksdb::Status::Corruption(name + " has lost records that were on disk");
}

}  // namespace balsa
