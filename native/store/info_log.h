#pragma once

#include <rocksdb/env.h>

#include <memory>
#include <string>

namespace balsa {

/// Writes RocksDB's warnings to `LOG` in `directory`. A line that does not fit on the disk is dropped; RocksDB's own logger
/// fails an assertion after such a write.
std::shared_ptr<rocksdb::Logger> NewInfoLog(const std::string& directory);

}  // namespace balsa
