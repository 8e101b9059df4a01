#include "store/spare_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <mutex>

namespace balsa {

namespace {

/// Two databases share the spares while a snapshot is installed.
std::mutex spares_lock;

std::string SparePath(const std::string& store_path, const SpareKind& kind, int number) {
  return store_path + "/reserve/" + kind.name + "-" + std::to_string(number);
}

bool Fits(const struct statvfs& disk, uint64_t bytes, uint64_t inodes) {
  uint64_t blocks = ::geteuid() == 0 ? disk.f_bfree : disk.f_bavail;
  // A total of zero means that the file system has no such limit.
  return (disk.f_blocks == 0 || blocks * disk.f_frsize >= bytes) && (disk.f_files == 0 || disk.f_favail >= inodes);
}

/// Leaves no file behind when it fails.
int Create(const std::string& path, uint64_t bytes) {
  int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (fd < 0 || Preallocate(fd, 0, bytes)) return fd;
  ::close(fd);
  ::unlink(path.c_str());
  errno = ENOSPC;
  return -1;
}

}  // namespace

bool IsDiskFull(int error) { return error == ENOSPC || error == EDQUOT; }

bool HasFreeSpace(const std::string& path, uint64_t bytes, uint64_t inodes) {
  struct statvfs disk;
  // Any other failure is reported by the write that follows.
  return ::statvfs(path.c_str(), &disk) != 0 || Fits(disk, bytes, inodes);
}

bool Preallocate(int fd, uint64_t from, uint64_t to) {
  struct statvfs disk;
  bool known = ::fstatvfs(fd, &disk) == 0;
  // Checked first because a failing fallocate is slow: ext4 commits its journal and retries.
  if (known && !Fits(disk, to - from, 0)) return false;
  int result;
  do {
    result = ::fallocate(fd, FALLOC_FL_KEEP_SIZE, static_cast<off_t>(from), static_cast<off_t>(to - from));
  } while (result != 0 && errno == EINTR);
  if (result == 0) return true;
  if (IsDiskFull(errno)) return false;
  struct stat file;
  if (!known || ::fstat(fd, &file) != 0 || static_cast<uint64_t>(file.st_size) >= to) return true;
  return Fits(disk, to - static_cast<uint64_t>(file.st_size), 0);
}

bool RefillSpares(const std::string& store_path) {
  std::lock_guard<std::mutex> lock(spares_lock);
  if (::mkdir((store_path + "/reserve").c_str(), 0700) != 0 && IsDiskFull(errno)) return false;
  for (const SpareKind& kind : {kSpareSmall, kSpareWal}) {
    for (int number = 0; number < kind.count; number++) {
      std::string path = SparePath(store_path, kind, number);
      struct stat file;
      // A copied directory has the files without their blocks.
      if (::stat(path.c_str(), &file) == 0 && static_cast<uint64_t>(file.st_blocks) * 512 >= kind.bytes) continue;
      int fd = Create(path, kind.bytes);
      if (fd >= 0) ::close(fd);
      if (fd < 0 && IsDiskFull(errno)) return false;
    }
  }
  return true;
}

int CreatePreallocated(const std::string& store_path, const std::string& path, const SpareKind& kind) {
  int fd = Create(path, kind.bytes);
  if (fd >= 0 || !IsDiskFull(errno)) return fd;
  std::lock_guard<std::mutex> lock(spares_lock);
  for (int number = 0; number < kind.count; number++) {
    std::string spare = SparePath(store_path, kind, number);
    struct stat file;
    if (::stat(spare.c_str(), &file) != 0 || file.st_size != 0) continue;
    // No O_TRUNC: it would free the blocks.
    if (::rename(spare.c_str(), path.c_str()) == 0) return ::open(path.c_str(), O_WRONLY | O_CLOEXEC);
  }
  errno = ENOSPC;
  return -1;
}

}  // namespace balsa
