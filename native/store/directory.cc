#include "store/directory.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <vector>

#include "store/options.h"
#include "store/spare_files.h"
#include "store/sync_mark.h"

namespace balsa {

namespace {

rocksdb::Status SystemError(const std::string& path, int error) {
  return rocksdb::Status::IOError(path, std::strerror(error));
}

rocksdb::Status SyncDirectory(const std::string& path) {
  int fd = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return SystemError(path, errno);
  int failed = ::fsync(fd) != 0 ? errno : 0;
  ::close(fd);
  return failed == 0 ? rocksdb::Status::OK() : SystemError(path, failed);
}

constexpr const char* kActive = "/active";
constexpr const char* kReplaced = "/replaced";

rocksdb::Status ListStates(const std::string& path, std::vector<std::string>* names) {
  std::error_code error;
  for (std::filesystem::directory_iterator entry(path, error), end; !error && entry != end; entry.increment(error)) {
    std::string name = entry->path().filename().string();
    if (name.starts_with("state-")) names->push_back(name);
  }
  return error && error.value() != ENOENT ? SystemError(path, error.value()) : rocksdb::Status::OK();
}

/// Whether a RocksDB directory may hold more than an interrupted creation leaves: one short record in its write-ahead log.
bool MayHaveData(const std::string& directory) {
  if (HasSyncMark(directory)) return true;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end; entry.increment(error)) {
    std::filesystem::path extension = entry->path().extension();
    if (extension == ".sst" || (extension == ".log" && entry->file_size(error) > 4096)) return true;
  }
  return static_cast<bool>(error);
}

}  // namespace

rocksdb::Status MakeDirectory(const std::string& path) {
  std::error_code error;
  std::filesystem::create_directories(path, error);
  return error ? SystemError(path, error.value()) : rocksdb::Status::OK();
}

rocksdb::Status RemoveDirectory(const std::string& path) {
  std::error_code error;
  std::filesystem::remove_all(path, error);
  return error ? SystemError(path, error.value()) : rocksdb::Status::OK();
}

rocksdb::Status ReadActive(const std::string& path, std::string* name) {
  int fd = ::open((path + kActive).c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return errno == ENOENT ? rocksdb::Status::NotFound() : SystemError(path + kActive, errno);
  char bytes[64];
  ssize_t size = ::read(fd, bytes, sizeof(bytes) - 1);
  int failed = size < 0 ? errno : 0;
  ::close(fd);
  if (failed != 0) return SystemError(path + kActive, failed);
  bytes[size] = '\0';
  char* end = nullptr;
  unsigned long format = std::strtoul(bytes, &end, 10);
  if (end == bytes || format == 0) return rocksdb::Status::Corruption("the file `active` is malformed");
  if (format > kFormatVersion) {
    return rocksdb::Status::NotSupported("the file `active` says that it was written in format " + std::to_string(format) +
                                         " by a newer version; this one knows formats up to " +
                                         std::to_string(kFormatVersion));
  }
  std::string rest(end);
  if (rest.size() < 3 || rest.front() != ' ' || rest.back() != '\n') {
    return rocksdb::Status::Corruption("the file `active` is malformed");
  }
  *name = rest.substr(1, rest.size() - 2);
  if (name->compare(0, 6, "state-") != 0 || name->find('/') != std::string::npos) {
    return rocksdb::Status::Corruption("the file `active` is malformed");
  }
  return rocksdb::Status::OK();
}

rocksdb::Status FindActive(const std::string& path, std::string* name, bool* rewrite) {
  rocksdb::Status status = ReadActive(path, name);
  *rewrite = status.IsNotFound() || status.IsCorruption();
  if (!status.ok() && !*rewrite) return status;
  std::vector<std::string> states;
  if (rocksdb::Status listed = ListStates(path, &states); !listed.ok()) return listed;
  bool only_one = states.size() == 1 && MayHaveData(path + "/" + states[0]);
  if (status.ok()) {
    while (::access((path + "/" + *name + kReplaced).c_str(), F_OK) == 0) {
      *name = NextStateName(*name);
      *rewrite = true;
    }
    if (std::find(states.begin(), states.end(), *name) != states.end()) return status;
    return rocksdb::Status::Corruption("the file `active` names " + *name + ", which is missing" +
                                       (only_one ? "; if " + states[0] + " is up to date, remove that file" : ""));
  }
  if (only_one) {
    *name = states[0];
    return rocksdb::Status::OK();
  }
  bool unused = states.empty() || (states.size() == 1 && states[0] == NextStateName(""));
  return status.IsCorruption() || unused ? status : rocksdb::Status::Corruption("the file `active` is missing");
}

bool MayBeActive(const std::string& directory) {
  std::filesystem::path state(directory);
  std::string name;
  return !ReadActive(state.parent_path().string(), &name).ok() || name == state.filename().string();
}

rocksdb::Status WriteActive(const std::string& path, const std::string& name) {
  std::string temporary = path + kActive + ".new";
  std::string line = std::to_string(kFormatVersion) + " " + name + "\n";
  int fd = CreatePreallocated(path, temporary, kSpareSmall);
  if (fd < 0) return SystemError(temporary, errno);
  int failed = 0;
  if (::write(fd, line.data(), line.size()) != static_cast<ssize_t>(line.size()) || ::fsync(fd) != 0) {
    failed = errno != 0 ? errno : EIO;
  }
  ::close(fd);
  if (failed != 0) return SystemError(temporary, failed);
  if (::rename(temporary.c_str(), (path + kActive).c_str()) != 0) return SystemError(path + kActive, errno);
  return SyncDirectory(path);
}

void MarkReplaced(const std::string& directory) {
  // `active` alone is enough unless it is damaged too, so a failure stops nothing.
  int fd = ::open((directory + kReplaced).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  if (fd >= 0) ::close(fd);
}

std::string NextStateName(const std::string& name) {
  unsigned long number = name.empty() ? 0 : std::strtoul(name.c_str() + 6, nullptr, 10);
  char next[32];
  std::snprintf(next, sizeof(next), "state-%06lu", number + 1);
  return next;
}

void RemoveStale(const std::string& path, const std::string& active) {
  // What cannot be listed or removed now is tried again at the next start.
  std::vector<std::string> states;
  ListStates(path, &states).PermitUncheckedError();
  for (const std::string& name : states) {
    if (name != active) RemoveDirectory(path + "/" + name).PermitUncheckedError();
  }
}

}  // namespace balsa
