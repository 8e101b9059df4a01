#include "store/database.h"

#include <rocksdb/cache.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/listener.h>
#include <rocksdb/sst_file_manager.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <limits>
#include <thread>

#include "store/info_log.h"
#include "store/reserve_file_system.h"
#include "store/sync_mark.h"
#include "store/wal_tail.h"

namespace balsa {

namespace {

/// A size at which RocksDB never starts a flush by itself. `FlushIfDue` starts them, and only when the disk has room.
constexpr size_t kNeverFlush = size_t{1} << 30;
/// What a memtable needs for an entry besides its key and value.
constexpr uint64_t kEntryOverheadBytes = 32;
/// RocksDB stops all writes when a family has this many memtables waiting for a flush.
constexpr int kMaxMemtables = 3;

rocksdb::ColumnFamilyOptions FamilyOptions(const std::shared_ptr<rocksdb::Cache>& cache, size_t write_buffer) {
  rocksdb::ColumnFamilyOptions options;
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = cache;
  table.block_size = 16 << 10;
  table.cache_index_and_filter_blocks = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  table.format_version = 5;
  table.checksum = rocksdb::kXXH3;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  options.write_buffer_size = kNeverFlush;
  options.max_write_buffer_number = kMaxMemtables;
  // The arena's first block would otherwise be an eighth of the buffer, for each family, also when idle.
  options.arena_block_size = std::min<size_t>(256 << 10, write_buffer / 8);
  options.compression = rocksdb::kLZ4Compression;
  options.level_compaction_dynamic_level_bytes = true;
  return options;
}

// Where a file system tells the disk of freed blocks at once (mount option `discard`), deleting tens of megabytes holds up the log's
// next fsync. So files that are done with shrink a mebibyte at a time, in the background.
std::shared_ptr<rocksdb::SstFileManager> GentleDeletion(rocksdb::Env* env) {
  constexpr int64_t kBytesPerSecond = 128 << 20;
  // Measured against the tables alone, of which a store whose logs are large may have none.
  constexpr double kTrashToTables = std::numeric_limits<double>::max();
  return std::shared_ptr<rocksdb::SstFileManager>(
      rocksdb::NewSstFileManager(env, nullptr, "", kBytesPerSecond, true, nullptr, kTrashToTables, 1 << 20));
}

uint64_t WalBytes(const std::string& directory) {
  uint64_t total = 0;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(directory, error)) {
    uint64_t size = entry.path().extension() == ".log" ? entry.file_size(error) : 0;
    if (!error) total += size;
  }
  return total;
}

/// Whether one more flush would make RocksDB stop writes.
bool FlushesLag(rocksdb::DB* db, const std::vector<rocksdb::ColumnFamilyHandle*>& families) {
  uint64_t value = 0;
  // After an error they never catch up, and the next write reports it.
  if (db->GetIntProperty(rocksdb::DB::Properties::kBackgroundErrors, &value) && value > 0) return false;
  return std::any_of(families.begin(), families.end(), [&](rocksdb::ColumnFamilyHandle* family) {
    return db->GetIntProperty(family, rocksdb::DB::Properties::kNumImmutableMemTable, &value) && value + 1 >= kMaxMemtables;
  });
}

/// Starts a new WAL and a background flush of all families. On a full disk the current WAL, which holds the reserve, stays.
rocksdb::Status FlushIfDue(rocksdb::DB* db, const std::vector<rocksdb::ColumnFamilyHandle*>& families) {
  ReserveFileSystem& files = ReserveFileSystem::Of(db);
  while (files.FlushDue() && files.FlushFits()) {
    if (FlushesLag(db, families)) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    } else if (files.ClaimFlush()) {
      rocksdb::FlushOptions options;
      options.wait = false;
      options.allow_write_stall = true;
      return db->Flush(options, {families.begin() + 1, families.end()});
    }
  }
  return rocksdb::Status::OK();
}

rocksdb::Status MarkManifest(rocksdb::DB* db) {
  constexpr std::string_view kPrefix = "/MANIFEST-";
  std::vector<std::string> names;
  uint64_t size = 0;
  rocksdb::Status status = db->GetLiveFiles(names, &size, false);
  for (const std::string& name : names) {
    if (name.starts_with(kPrefix)) return WriteManifestMark(db->GetName(), std::strtoull(name.c_str() + kPrefix.size(), nullptr, 10), size);
  }
  return status;
}

/// Compactions need no mark: without its record, the MANIFEST names tables that are gone, which RocksDB refuses.
class ManifestMarker : public rocksdb::EventListener {
 public:
  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo&) override {
    rocksdb::Status status = MarkManifest(db);
    if (!status.ok()) rocksdb::Warn(db->GetDBOptions().info_log, "%s", status.ToString().c_str());
  }
};

rocksdb::Status CheckReadOnly(const std::string& directory, const std::vector<rocksdb::ColumnFamilyDescriptor>& families) {
  std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(std::make_shared<WalTailFileSystem>());
  rocksdb::DBOptions options;
  options.env = env.get();
  options.max_open_files = 512;
  options.info_log = NewInfoLog(directory);
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
#if ROCKSDB_MAJOR >= 10
  std::unique_ptr<rocksdb::DB> db;
  rocksdb::Status status = rocksdb::DB::OpenForReadOnly(options, directory, families, &handles, &db);
#else
  rocksdb::DB* opened = nullptr;
  rocksdb::Status status = rocksdb::DB::OpenForReadOnly(options, directory, families, &handles, &opened);
  std::unique_ptr<rocksdb::DB> db(opened);
#endif
  if (status.IsPathNotFound() || status.IsInvalidArgument()) return rocksdb::Status::Corruption(status.ToString());
  if (!status.ok()) return status;
  status = CheckSyncMark(directory, db->GetLatestSequenceNumber());
  // Loading skips blocks, such as those of compacted log entries. Damage there would end the store later, when RocksDB compacts them.
  if (status.ok()) status = db->VerifyChecksum();
  for (rocksdb::ColumnFamilyHandle* handle : handles) db->DestroyColumnFamilyHandle(handle);
  return status;
}

/// Looks for damage, and changes no data. A normal open would delete the write-ahead logs and tables that it cannot account for.
rocksdb::Status CheckUndamaged(const std::string& directory, const std::vector<rocksdb::ColumnFamilyDescriptor>& families) {
  // Files that another process is writing would look damaged.
  rocksdb::FileLock* lock = nullptr;
  rocksdb::Status status = rocksdb::Env::Default()->LockFile(directory + "/LOCK", &lock);
  if (!status.ok()) return status;
  status = CheckManifestMark(directory);
  if (status.ok()) status = CheckReadOnly(directory, families);
  rocksdb::Status unlocked = rocksdb::Env::Default()->UnlockFile(lock);
  return status.ok() ? unlocked : status;
}

}  // namespace

rocksdb::Status Database::Open(const std::string& directory, const StoreOptions& options,
                               std::unique_ptr<Database>* opened) {
  std::unique_ptr<Database> database(new Database());
  database->cache_ = rocksdb::NewLRUCache(options.block_cache_bytes, 2);

  // The log and the revisions each fill one write buffer.
  auto files = std::make_shared<ReserveFileSystem>(directory, 2 * options.write_buffer_bytes);
  std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(files);

  rocksdb::DBOptions db;
  db.env = env.get();
  db.create_if_missing = options.create;
  db.create_missing_column_families = options.create;
  db.paranoid_checks = true;
  db.max_open_files = 512;
  db.max_background_jobs = 2;
  db.max_total_wal_size = kNeverFlush;
  db.bytes_per_sync = 1 << 20;
  db.sst_file_manager = GentleDeletion(db.env);
  db.info_log = NewInfoLog(directory);
  db.listeners.push_back(std::make_shared<ManifestMarker>());
  db.keep_log_file_num = 2;
  db.info_log_level = rocksdb::WARN_LEVEL;
  db.stats_dump_period_sec = 0;
  db.stats_persist_period_sec = 0;
  // After an error of the disk nobody knows what it holds: the store fails with it (Check), and does not try to recover beside that.
  db.max_bgerror_resume_count = 0;
  db.recycle_log_file_num = 0;
  // A torn last record after a power cut is expected and was never acknowledged. Whether more than that is missing says the sync mark.
  db.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;

  std::vector<rocksdb::ColumnFamilyDescriptor> families = {
      {rocksdb::kDefaultColumnFamilyName, FamilyOptions(database->cache_, 64 << 10)},
      {"log", FamilyOptions(database->cache_, options.write_buffer_bytes)},
      {"revisions", FamilyOptions(database->cache_, options.write_buffer_bytes)},
      {"meta", FamilyOptions(database->cache_, 1 << 20)},
  };
  if (!options.create) {
    if (rocksdb::Status checked = CheckUndamaged(directory, families); !checked.ok()) return checked;
  }
  auto open = [&] {
#if ROCKSDB_MAJOR >= 10
    std::unique_ptr<rocksdb::DB> owned;
    rocksdb::Status status = rocksdb::DB::Open(db, directory, families, &database->families_, &owned);
    database->db_ = owned.release();
    return status;
#else
    return rocksdb::DB::Open(db, directory, families, &database->families_, &database->db_);
#endif
  };
  // Without room for tables, what the WALs hold stays in them and in memory.
  uint64_t wal_bytes = WalBytes(directory);
  db.avoid_flush_during_recovery = !files->FlushFits(wal_bytes);
  rocksdb::Status status = open();
  if (status.IsIOError() && !db.avoid_flush_during_recovery && !files->FlushFits(wal_bytes)) {
    // The disk filled up meanwhile.
    db.avoid_flush_during_recovery = true;
    status = open();
  }
  if (!status.ok()) return status;
  // The destructor deletes it, after the database.
  static_cast<void>(env.release());
  if (db.avoid_flush_during_recovery) files->AddUnflushed(wal_bytes);
  files->MakeRoom(0);
  files->StartWaiting();
  status = CheckSyncMark(directory, database->db_->GetLatestSequenceNumber());
  if (status.ok()) status = MarkManifest(database->db_);
  if (status.ok()) *opened = std::move(database);
  return status;
}

Database::~Database() {
  if (db_ == nullptr) return;
  std::unique_ptr<rocksdb::Env> env(db_->GetEnv());
  ReserveFileSystem::Of(db_).StopWaiting();
  for (rocksdb::ColumnFamilyHandle* family : families_) db_->DestroyColumnFamilyHandle(family);
  // Its status says what Sync would have said; whoever needed it has called that.
  db_->Close().PermitUncheckedError();
  delete db_;
}

rocksdb::Status Database::health() const {
  if (!failed_.load(std::memory_order_acquire)) return rocksdb::Status::OK();
  std::lock_guard<std::mutex> lock(failure_lock_);
  return failure_;
}

rocksdb::Status Database::Check(const rocksdb::Status& status) const {
  if (status.ok() || status.IsNotFound()) return status;
  std::lock_guard<std::mutex> lock(failure_lock_);
  if (failure_.ok()) failure_ = status;
  failed_.store(true, std::memory_order_release);
  return status;
}

rocksdb::Status Database::Write(rocksdb::WriteBatch* batch) {
  rocksdb::Status status = health();
  if (status.ok()) status = Check(FlushIfDue(db_, families_));
  if (!status.ok()) return status;
  ReserveFileSystem::Of(db_).AddUnflushed(batch->GetDataSize() + kEntryOverheadBytes * batch->Count());
  return Check(db_->Write(rocksdb::WriteOptions(), batch));
}

rocksdb::Status Database::Sync() {
  rocksdb::Status status = health();
  if (!status.ok()) return status;
  uint64_t reached = db_->GetLatestSequenceNumber();
  status = db_->SyncWAL();
  if (status.ok()) status = WriteSyncMark(db_->GetName(), reached);
  return Check(status);
}

rocksdb::Status Database::Get(rocksdb::ColumnFamilyHandle* family, const rocksdb::Slice& key,
                              rocksdb::PinnableSlice* value) const {
  return Check(db_->Get(rocksdb::ReadOptions(), family, key, value));
}

std::unique_ptr<rocksdb::Iterator> Database::NewIterator(rocksdb::ColumnFamilyHandle* family,
                                                         const rocksdb::ReadOptions& options) const {
  return std::unique_ptr<rocksdb::Iterator>(db_->NewIterator(options, family));
}

uint64_t Database::Property(const char* name) const {
  uint64_t total = 0;
  for (rocksdb::ColumnFamilyHandle* family : families_) {
    uint64_t value = 0;
    if (db_->GetIntProperty(family, name, &value)) total += value;
  }
  return total;
}

namespace {

/// Bytes of the state. The Raft log is cut by itself and, like etcd's write-ahead log, counts for no quota: compacting would not help.
uint64_t StateBytes(rocksdb::DB* db, std::initializer_list<rocksdb::ColumnFamilyHandle*> families, const std::string& tables) {
  uint64_t total = 0;
  for (rocksdb::ColumnFamilyHandle* family : families) {
    for (const std::string& property : {tables, rocksdb::DB::Properties::kCurSizeAllMemTables}) {
      uint64_t value = 0;
      if (db->GetIntProperty(family, property, &value)) total += value;
    }
  }
  return total;
}

}  // namespace

uint64_t Database::DiskBytes() const {
  return StateBytes(db_, {revisions(), meta()}, rocksdb::DB::Properties::kTotalSstFilesSize);
}

uint64_t Database::LiveBytes() const {
  return StateBytes(db_, {revisions(), meta()}, rocksdb::DB::Properties::kEstimateLiveDataSize);
}

}  // namespace balsa
