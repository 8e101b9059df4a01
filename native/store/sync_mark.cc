#include "store/sync_mark.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <vector>

#include "store/coding.h"
#include "store/spare_files.h"

namespace balsa {

namespace {

constexpr const char* kMark = "/synced";

}  // namespace

rocksdb::Status WriteSyncMark(const std::string& directory, uint64_t sequence) {
  std::string path = directory + kMark;
  int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  // The mark may be behind, so a full disk is no failure.
  if (fd < 0) return IsDiskFull(errno) ? rocksdb::Status::OK() : rocksdb::Status::IOError(path, std::strerror(errno));
  char bytes[8];
  WriteLittle64(bytes, sequence);
  int failed = ::pwrite(fd, bytes, sizeof(bytes), 0) == static_cast<ssize_t>(sizeof(bytes)) ? 0 : errno != 0 ? errno : EIO;
  ::close(fd);
  return failed == 0 || IsDiskFull(failed) ? rocksdb::Status::OK() : rocksdb::Status::IOError(path, std::strerror(failed));
}

rocksdb::Status CheckSyncMark(const std::string& directory, const std::string& logs, uint64_t sequence) {
  int fd = ::open((directory + kMark).c_str(), O_RDONLY | O_CLOEXEC);
  // A new directory, or a checkpoint.
  if (fd < 0) return rocksdb::Status::OK();
  char bytes[8];
  ssize_t size = ::pread(fd, bytes, sizeof(bytes), 0);
  ::close(fd);
  // A power cut may have left the file empty.
  if (size != static_cast<ssize_t>(sizeof(bytes)) || ReadLittle64(bytes) <= sequence) return rocksdb::Status::OK();
  return rocksdb::Status::Corruption("a write-ahead log has lost writes that were on disk (" +
                                     (logs.empty() ? "there is none left" : logs) + ")");
}

std::string WriteAheadLogs(const std::string& directory) {
  std::vector<std::string> names;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(directory, error)) {
    if (entry.path().extension() == ".log") names.push_back(entry.path().filename().string());
  }
  std::sort(names.begin(), names.end());
  std::string text;
  for (const std::string& name : names) text += (text.empty() ? "" : ", ") + name;
  return text;
}

}  // namespace balsa
