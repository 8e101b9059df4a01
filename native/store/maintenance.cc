#include <rocksdb/convenience.h>
#include <rocksdb/utilities/checkpoint.h>

#include "store/coding.h"
#include "store/directory.h"
#include "store/store.h"
#include "store/wire.h"

namespace balsa {

namespace {

/// A change as etcd keeps it in its backend, key and value: 8 bytes, `_`, 8 bytes, and `t` behind a deletion's; then `mvccpb.KeyValue`,
/// of which a deletion has the key alone.
void WriteAsEtcd(Revision at, std::string_view stored, const KeyValueView& view, std::string* out) {
  bool tombstone = stored[0] == static_cast<char>(RecordKind::kTombstone);
  out->clear();
  AppendBig64(out, static_cast<uint64_t>(at.main));
  out->push_back('_');
  AppendBig64(out, at.sub);
  if (tombstone) {
    out->push_back('t');
    AppendBytesField(out, 1, view.key);
  } else {
    out->append(stored.substr(1));
  }
}

}  // namespace

void Store::HashKv(int64_t revision, std::function<void(const rocksdb::Status&, const HashResult&)> done) {
  // On the thread that compacts, so that no step of a compaction comes between.
  maintenance_.Post([this, revision, done = std::move(done)] {
    HashResult result;
    result.compact_revision = compact_revision_.load(std::memory_order_acquire);
    result.revision = revision > 0 ? revision : revision_.load(std::memory_order_acquire);
    result.hash = Crc32c(0, "key");
    // Of what lies below the compaction that alone counts which is still in force; unless nothing is, when etcd leaves out nothing.
    bool any_live = false;
    auto counts = [&](std::string_view key, Revision at) {
      Revision live;
      if (index_.At(key, result.revision, &live)) {
        any_live = true;
        return live == at;
      }
      if (!any_live) any_live = index_.Count({}, std::string_view("", 1), result.revision) != 0;
      return !any_live && index_.Keeps(key, at, result.compact_revision);
    };
    auto database = this->database();
    rocksdb::ReadOptions scan;
    scan.fill_cache = false;
    auto it = database->NewIterator(database->revisions(), scan);
    std::string record;
    for (it->SeekToFirst(); it->Valid(); it->Next()) {
      Revision at;
      KeyValueView view;
      std::string_view stored = it->value().ToStringView();
      if (!DecodeRevisionKey(it->key().ToStringView(), &at) || stored.empty() || !ParseKeyValue(stored.substr(1), &view)) {
        done(database->Check(rocksdb::Status::Corruption("a record of the revisions is malformed")), result);
        return;
      }
      if (at.main > result.revision) break;
      if (at.main <= result.compact_revision && !counts(view.key, at)) continue;
      WriteAsEtcd(at, stored, view, &record);
      result.hash = Crc32c(result.hash, record);
    }
    done(database->Check(it->status()), result);
  });
}

void Store::Checkpoint(const std::string& directory, Done done) {
  maintenance_.Post([this, directory, done = std::move(done)] {
    auto database = this->database();
    rocksdb::Checkpoint* created = nullptr;
    rocksdb::Status status = rocksdb::Checkpoint::Create(database->db(), &created);
    std::unique_ptr<rocksdb::Checkpoint> checkpoint(created);
    std::string name = NextStateName("");
    std::string unused;
    if (status.ok() && !ReadActive(directory, &unused).IsNotFound()) {
      status = rocksdb::Status::InvalidArgument(directory + " holds a store already");
    }
    if (status.ok()) status = MakeDirectory(directory);
    if (status.ok()) status = checkpoint->CreateCheckpoint(directory + "/" + name);
    if (status.ok()) status = WriteActive(directory, name);
    done(status);
  });
}

void Store::Defragment(Done done) {
  maintenance_.Post([this, done = std::move(done)] {
    auto database = this->database();
    rocksdb::CompactRangeOptions options;
    options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
    rocksdb::Status status;
    for (rocksdb::ColumnFamilyHandle* family : {database->revisions(), database->log(), database->meta()}) {
      if (status.ok()) status = database->Check(database->db()->CompactRange(options, family, nullptr, nullptr));
    }
    done(status);
  });
}

void Store::Flush(Done done) {
  maintenance_.Post([this, done = std::move(done)] {
    auto database = this->database();
    done(database->Check(database->db()->Flush(rocksdb::FlushOptions(),
                                               {database->log(), database->revisions(), database->meta()})));
  });
}

void Store::DropCaches(Done done) {
  maintenance_.Post([this, done = std::move(done)] {
    cache_.Clear();
    database()->DropBlockCache();
    done(rocksdb::Status::OK());
  });
}

StoreStats Store::stats() const {
  auto database = this->database();
  StoreStats stats;
  stats.disk_bytes = database->DiskBytes();
  stats.live_bytes = database->LiveBytes();
  stats.quota_bytes = options_.quota_bytes;
  stats.keys = index_.size();
  stats.leases = lessor_.size();
  stats.watch = watch_->stats();
  stats.block_cache_bytes = database->BlockCacheBytes();
  stats.memtable_bytes = database->Property(rocksdb::DB::Properties::kSizeAllMemTables.c_str());
  stats.table_reader_bytes = database->Property(rocksdb::DB::Properties::kEstimateTableReadersMem.c_str());
  stats.index_bytes = index_.memory_bytes();
  stats.record_cache_bytes = cache_.memory_bytes();
  return stats;
}

}  // namespace balsa
