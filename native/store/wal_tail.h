#pragma once

#include <rocksdb/file_system.h>

#include <cstdint>
#include <memory>

// A write-ahead log has zeros after its last record. An fsync of bytes that overwrite those changes neither the file's
// size nor its extents, so it does not write the file system's journal too.
namespace balsa {

/// Whether the file's file system overwrites in place. On one that copies on write, zeros would only take space.
bool OverwritesInPlace(int fd);

/// Writes zeros from `from` on, within the preallocated blocks of a WAL. Returns where they end.
uint64_t FillWalTail(int fd, uint64_t from);

/// A file system whose write-ahead logs end at their first empty record header. RocksDB itself would skip to the next
/// block, and after a power cut that may hold later records, although an earlier page has not reached the disk.
class WalTailFileSystem : public rocksdb::FileSystemWrapper {
 public:
  WalTailFileSystem() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}

  const char* Name() const override { return "WalTailFileSystem"; }
  rocksdb::IOStatus NewSequentialFile(const std::string& path, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSSequentialFile>* result,
                                      rocksdb::IODebugContext* debug) override;
};

}  // namespace balsa
