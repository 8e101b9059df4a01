#include "store/wal_tail.h"

#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <string>

namespace balsa {

namespace {

constexpr size_t kWalTailBytes = 128 << 10;
/// RocksDB's log format: blocks of records, each after a header of u32 checksum, u16 length and u8 type.
constexpr uint64_t kWalBlockBytes = 32 << 10;
constexpr size_t kWalHeaderBytes = 7;

class WalReader : public rocksdb::FSSequentialFileOwnerWrapper {
 public:
  using FSSequentialFileOwnerWrapper::FSSequentialFileOwnerWrapper;

  /// RocksDB reads one block at a time.
  rocksdb::IOStatus Read(size_t bytes, const rocksdb::IOOptions& options, rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* debug) override {
    *result = {};
    if (has_ended_) return rocksdb::IOStatus::OK();
    if (bytes != kWalBlockBytes)
      return rocksdb::IOStatus::NotSupported("a write-ahead log is read in blocks of 32 KiB");
    rocksdb::IOStatus status = target()->Read(bytes, options, result, scratch, debug);
    if (!status.ok()) return status;

    const auto* block = reinterpret_cast<const uint8_t*>(result->data());
    for (size_t at = 0; at + kWalHeaderBytes <= result->size();) {
      size_t length = block[at + 4] + (size_t{block[at + 5]} << 8);
      if (length == 0 && block[at + 6] == 0) {
        has_ended_ = true;
        result->remove_suffix(result->size() - at);
        break;
      }
      at += kWalHeaderBytes + length;
    }
    return status;
  }

 private:
  bool has_ended_ = false;
};

}  // namespace

bool OverwritesInPlace(int fd) {
  struct statfs disk;
  return ::fstatfs(fd, &disk) == 0 && (disk.f_type == EXT4_SUPER_MAGIC || disk.f_type == XFS_SUPER_MAGIC);
}

uint64_t FillWalTail(int fd, uint64_t from) {
  const std::string zeros(kWalTailBytes, '\0');
  // The zeros only save writes. If the disk has failed, the next record reports that.
  return from + static_cast<uint64_t>(
                    std::max<ssize_t>(0, ::pwrite(fd, zeros.data(), zeros.size(), static_cast<off_t>(from))));
}

rocksdb::IOStatus WalTailFileSystem::NewSequentialFile(const std::string& path, const rocksdb::FileOptions& options,
                                                       std::unique_ptr<rocksdb::FSSequentialFile>* result,
                                                       rocksdb::IODebugContext* debug) {
  rocksdb::IOStatus status = target()->NewSequentialFile(path, options, result, debug);
  if (status.ok() && path.ends_with(".log")) *result = std::make_unique<WalReader>(std::move(*result));
  return status;
}

}  // namespace balsa
