#pragma once

#include <rocksdb/status.h>

#include <cstdint>
#include <string>

namespace balsa {

/// How far a RocksDB directory was on disk for certain: the sequence number that the last fsync covered, in the file `synced` beside the rest.
///
/// RocksDB takes a write-ahead log up to the first record that is broken, which is right for what a power cut has torn, but would
/// silently forget what was acknowledged when a bit has changed in the middle. The mark is written after each fsync and not synced itself:
/// it may be behind, and is never ahead.
rocksdb::Status WriteSyncMark(const std::string& directory, uint64_t sequence);

/// False only if the directory is known to have no mark.
bool HasSyncMark(const std::string& directory);

/// Corruption when the database, as it was found, does not reach the mark.
rocksdb::Status CheckSyncMark(const std::string& directory, uint64_t sequence);

/// Records in the file `synced-manifest` that the first `size` bytes of the MANIFEST with that number are on disk.
///
/// RocksDB takes a MANIFEST that is cut short for one that a power cut has torn, and deletes the tables that its lost records name.
rocksdb::Status WriteManifestMark(const std::string& directory, uint64_t number, uint64_t size);

/// Corruption when the current MANIFEST is older than the mark, or has other bytes.
rocksdb::Status CheckManifestMark(const std::string& directory);

}  // namespace balsa
