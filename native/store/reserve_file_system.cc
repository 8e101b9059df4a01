#include "store/reserve_file_system.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <thread>

#include "store/spare_files.h"

namespace balsa {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

namespace {

constexpr uint64_t kWalReserveBytes = uint64_t{8} << 20;
constexpr uint64_t kWalStepBytes = uint64_t{1} << 20;
/// Larger appends gain little from zeros ahead of them, and would be written twice.
constexpr size_t kSmallAppendBytes = 16 << 10;
constexpr uint64_t kFlushInodes = 8;
constexpr std::chrono::milliseconds kRetryInterval{100};
/// A WAL write holds up the Raft thread, and with it a shutdown. Callers check `MakeRoom`, so this wait is a last resort.
constexpr std::chrono::seconds kWalTimeout{60};

/// Never IOStatus::NoSpace, which would start RocksDB's own recovery.
IOStatus StatusOf(const std::string& path, int error) {
  return error == 0 ? IOStatus::OK() : IOStatus::IOError(path, std::strerror(error));
}

int ErrorOf(int result) { return result < 0 ? errno : 0; }

}  // namespace

struct ReserveFileSystem::Descriptor {
  explicit Descriptor(int opened) : fd(opened) {}
  ~Descriptor() { ::close(fd); }

  const int fd;
  std::atomic<uint64_t> size{0};
  /// Of a WAL: where its preallocated blocks end. Guarded by `lock_`.
  uint64_t allocated = 0;
};

template <typename Attempt>
int ReserveFileSystem::RetryWhileFull(bool wal, Attempt attempt) {
  int error = attempt();
  if (!IsDiskFull(error)) return error;
  auto deadline = std::chrono::steady_clock::now() + kWalTimeout;
  waiting_writes_++;
  while (IsDiskFull(error) && waits_ && (!wal || std::chrono::steady_clock::now() < deadline)) {
    std::this_thread::sleep_for(kRetryInterval);
    error = attempt();
  }
  waiting_writes_--;
  return error;
}

/// Unlike RocksDB's own file, it resumes a short write at the exact byte and keeps its preallocated blocks when it closes.
class ReserveFileSystem::File : public rocksdb::FSWritableFile {
 public:
  File(ReserveFileSystem* owner, std::string path, std::shared_ptr<Descriptor> file, bool wal)
      : owner_(owner), path_(std::move(path)), file_(std::move(file)), wal_(wal), fills_tail_(wal && OverwritesInPlace(file_->fd)) {}

  using FSWritableFile::Append;
  IOStatus Append(const rocksdb::Slice& data, const IOOptions&, IODebugContext*) override {
    bool has_room = wal_ && owner_->MakeRoom(data.size()) == kUnlimited;
    uint64_t end = file_->size + data.size();
    if (has_room && fills_tail_ && data.size() < kSmallAppendBytes && end > filled_) filled_ = FillWalTail(file_->fd, end);

    rocksdb::Slice rest = data;
    return StatusOf(path_, owner_->RetryWhileFull(wal_, [&] {
      while (!rest.empty()) {
        ssize_t written = ::pwrite(file_->fd, rest.data(), rest.size(), static_cast<off_t>(file_->size.load()));
        if (written < 0 && errno == EINTR) continue;
        if (written <= 0) return written < 0 ? errno : EIO;
        file_->size += static_cast<uint64_t>(written);
        rest.remove_prefix(static_cast<size_t>(written));
      }
      return 0;
    }));
  }

  // A failed sync is never retried, whatever its errno: the kernel may have dropped the pages.
  IOStatus Sync(const IOOptions&, IODebugContext*) override { return StatusOf(path_, ErrorOf(::fdatasync(file_->fd))); }
  IOStatus Fsync(const IOOptions&, IODebugContext*) override { return StatusOf(path_, ErrorOf(::fsync(file_->fd))); }
  IOStatus RangeSync(uint64_t offset, uint64_t bytes, const IOOptions&, IODebugContext*) override {
    int error = ErrorOf(::sync_file_range(file_->fd, static_cast<off_t>(offset), static_cast<off_t>(bytes), SYNC_FILE_RANGE_WRITE));
    return StatusOf(path_, error == ENOSYS ? 0 : error);
  }
  bool IsSyncThreadSafe() const override { return true; }
  IOStatus Flush(const IOOptions&, IODebugContext*) override { return IOStatus::OK(); }
  // The descriptor closes with its last owner.
  IOStatus Close(const IOOptions&, IODebugContext*) override { return IOStatus::OK(); }
  uint64_t GetFileSize(const IOOptions&, IODebugContext*) override { return file_->size; }

 private:
  ReserveFileSystem* const owner_;
  const std::string path_;
  const std::shared_ptr<Descriptor> file_;
  const bool wal_;
  const bool fills_tail_;
  /// Where the zeros after the last record end.
  uint64_t filled_ = 0;
};

ReserveFileSystem::ReserveFileSystem(std::string directory, uint64_t flush_bytes)
    : directory_(std::move(directory)),
      store_path_(directory_.substr(0, directory_.rfind('/'))),
      flush_bytes_(flush_bytes) {}

IOStatus ReserveFileSystem::NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                            std::unique_ptr<rocksdb::FSWritableFile>* result, IODebugContext* debug) {
  // A checkpoint's files lie elsewhere and may simply fail.
  if (!path.starts_with(directory_ + "/")) return target()->NewWritableFile(path, options, result, debug);
  bool wal = path.ends_with(".log");
  int fd = -1;
  int error = RetryWhileFull(wal, [&] {
    fd = path.ends_with(".sst") ? ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600)
                                : CreatePreallocated(store_path_, path, wal ? kSpareWal : kSpareSmall);
    return ErrorOf(fd);
  });
  if (error != 0) return StatusOf(path, error);
  auto file = std::make_shared<Descriptor>(fd);
  if (wal) {
    std::lock_guard<std::mutex> lock(lock_);
    file->allocated = kSpareWal.bytes;
    wal_ = file;
    spares_complete_ = false;
  }
  *result = std::make_unique<File>(this, path, std::move(file), wal);
  return IOStatus::OK();
}

bool ReserveFileSystem::ExtendWal(Descriptor* wal, uint64_t bytes) {
  uint64_t size = wal->size;
  wal->allocated = std::max(wal->allocated, size);
  while (wal->allocated < size + bytes) {
    if (!Preallocate(wal->fd, wal->allocated, wal->allocated + kWalStepBytes)) return false;
    wal->allocated += kWalStepBytes;
  }
  return true;
}

uint64_t ReserveFileSystem::MakeRoom(uint64_t bytes) {
  std::lock_guard<std::mutex> lock(lock_);
  if (!wal_) return 0;
  // The spares come first: the next start depends on them.
  if (!spares_complete_) spares_complete_ = RefillSpares(store_path_);
  bool flushes = !FlushDue() || FlushFits();
  // What a WAL holds stays in memory until a flush, so without one it must stop growing, even if only inodes are missing.
  bool may_grow = flushes || wal_->size < flush_bytes_;
  bool fits = may_grow && ExtendWal(wal_.get(), bytes + kWalReserveBytes);
  if (fits && flushes && spares_complete_ && waiting_writes_ == 0) return kUnlimited;
  return wal_->allocated - std::min(wal_->allocated, wal_->size.load());
}

bool ReserveFileSystem::FlushFits(uint64_t table_bytes) const {
  return waiting_writes_ == 0 && HasFreeSpace(store_path_, table_bytes + kWalReserveBytes, kFlushInodes);
}

bool ReserveFileSystem::ClaimFlush() {
  uint64_t bytes = unflushed_;
  return bytes >= flush_bytes_ && unflushed_.compare_exchange_strong(bytes, 0);
}

}  // namespace balsa
