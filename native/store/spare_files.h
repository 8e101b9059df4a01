#pragma once

#include <cstdint>
#include <string>

namespace balsa {

/// Whether an errno means that bytes, inodes or a quota have run out.
bool IsDiskFull(int error);

/// Whether the file system of `path` has that many bytes and inodes free for this process.
bool HasFreeSpace(const std::string& path, uint64_t bytes, uint64_t inodes);

/// Allocates blocks for a range of an open file without changing its size. Returns false when the disk is full. Where the file
/// system cannot preallocate, it only checks that `to` minus the file's size is free.
bool Preallocate(int fd, uint64_t from, uint64_t to);

/// Spare files are empty files with preallocated blocks, in `<store>/reserve`. Renaming one into place creates a file on a full
/// disk without freeing a block or an inode that another process could take first.
struct SpareKind {
  const char* name;
  uint64_t bytes;
  int count;
};

/// Opening the database takes one WAL and three small files (MANIFEST, CURRENT, OPTIONS).
inline constexpr SpareKind kSpareWal{"wal", uint64_t{2} << 20, 3};
inline constexpr SpareKind kSpareSmall{"small", uint64_t{128} << 10, 12};

/// Creates the spare files that are missing. Returns false when the disk is too full for some of them.
bool RefillSpares(const std::string& store_path);

/// Creates an empty file with `kind.bytes` preallocated, from a spare if the disk is full. Returns its descriptor, or -1 and errno.
int CreatePreallocated(const std::string& store_path, const std::string& path, const SpareKind& kind);

}  // namespace balsa
