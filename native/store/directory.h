#pragma once

#include <rocksdb/status.h>

#include <string>

namespace balsa {

/// A store's directory: the file `active` ("<format> <name>\n") names the RocksDB directory inside it that counts. A snapshot is written
/// beside it and becomes the state by replacing that file.

rocksdb::Status MakeDirectory(const std::string& path);
rocksdb::Status RemoveDirectory(const std::string& path);
/// NotFound when the directory holds no store.
rocksdb::Status ReadActive(const std::string& path, std::string* name);
/// Finds the RocksDB directory that counts. If `active` is lost or malformed, that is the only one, and `*rewrite` is set.
/// NotFound when there is nothing, or only a first directory that was never synced.
rocksdb::Status FindActive(const std::string& path, std::string* name, bool* rewrite);
/// False only if `active` beside this RocksDB directory names another. A WriteActive that has failed may still have taken effect.
bool MayBeActive(const std::string& directory);
/// Durable when it returns.
rocksdb::Status WriteActive(const std::string& path, const std::string& name);
/// Marks a RocksDB directory whose successor is active, so that an older copy of `active` cannot bring it back.
void MarkReplaced(const std::string& directory);
/// The name after `name`: state-000001, state-000002, ...
std::string NextStateName(const std::string& name);
/// Removes RocksDB directories that do not count: what a crash left of an installation. Only once `active` has opened.
void RemoveStale(const std::string& path, const std::string& active);

}  // namespace balsa
