#pragma once

#include <rocksdb/db.h>
#include <rocksdb/file_system.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "store/wal_tail.h"

namespace balsa {

/// The file system of one database. It keeps a full disk from reaching RocksDB as an error (docs/internals/store-format.md):
/// the WAL has a reserve preallocated behind its end, files needed to open come from spares, and other writes wait for room.
class ReserveFileSystem : public WalTailFileSystem {
 public:
  /// What `MakeRoom` returns while the disk is not full.
  static constexpr uint64_t kUnlimited = UINT64_MAX;

  /// `directory` is the database's. A flush is due whenever `flush_bytes` have been written.
  ReserveFileSystem(std::string directory, uint64_t flush_bytes);
  static ReserveFileSystem& Of(rocksdb::DB* db) { return *static_cast<ReserveFileSystem*>(db->GetFileSystem()); }

  const char* Name() const override { return "ReserveFileSystem"; }
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* result, rocksdb::IODebugContext* debug) override;

  /// Preallocates `bytes` of WAL besides the reserve and returns kUnlimited. If the disk is full, returns the bytes that the
  /// WAL can still take.
  uint64_t MakeRoom(uint64_t bytes);

  /// From now on, writes wait for room instead of failing: the database is open.
  void StartWaiting() { waits_ = true; }
  /// Fails the writes that wait, so that the database can close.
  void StopWaiting() { waits_ = false; }

  void AddUnflushed(uint64_t bytes) { unflushed_ += bytes; }
  bool FlushDue() const { return unflushed_ >= flush_bytes_; }
  /// Whether the tables and the new WAL of a flush fit.
  bool FlushFits() const { return FlushFits(unflushed_); }
  bool FlushFits(uint64_t table_bytes) const;
  /// Returns true to the one caller that is to start the flush that is due.
  bool ClaimFlush();

 private:
  struct Descriptor;
  class File;

  /// Repeats `attempt`, which returns an errno or 0, while the disk is full.
  template <typename Attempt>
  int RetryWhileFull(bool wal, Attempt attempt);
  bool ExtendWal(Descriptor* wal, uint64_t bytes);

  const std::string directory_;
  const std::string store_path_;
  const uint64_t flush_bytes_;
  std::atomic<uint64_t> unflushed_{0};
  std::atomic<bool> waits_{false};
  std::atomic<int> waiting_writes_{0};

  std::mutex lock_;
  std::shared_ptr<Descriptor> wal_;
  bool spares_complete_ = false;
};

}  // namespace balsa
