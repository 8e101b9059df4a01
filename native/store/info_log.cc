#include "store/info_log.h"

#include <cstdarg>
#include <cstdio>
#include <ctime>
#include <mutex>

namespace balsa {

namespace {

constexpr long kMaxLogBytes = 1 << 20;

class InfoLog : public rocksdb::Logger {
 public:
  explicit InfoLog(std::string path) : Logger(rocksdb::WARN_LEVEL), path_(std::move(path)) {}

  // Headers are a dump of all options at every start.
  void LogHeader(const char*, va_list) override {}

  using Logger::Logv;
  void Logv(const char* format, va_list arguments) override {
    std::lock_guard<std::mutex> lock(lock_);
    std::FILE* file = std::fopen(path_.c_str(), "ae");
    if (file == nullptr) return;
    std::time_t now = std::time(nullptr);
    std::tm utc;
    char stamp[32];
    std::strftime(stamp, sizeof(stamp), "%FT%TZ ", ::gmtime_r(&now, &utc));
    std::fputs(stamp, file);
    std::vfprintf(file, format, arguments);
    std::fputc('\n', file);
    bool rotate = std::ftell(file) > kMaxLogBytes;
    std::fclose(file);
    if (rotate) std::rename(path_.c_str(), (path_ + ".old").c_str());
  }

 private:
  const std::string path_;
  std::mutex lock_;
};

}  // namespace

std::shared_ptr<rocksdb::Logger> NewInfoLog(const std::string& directory) { return std::make_shared<InfoLog>(directory + "/LOG"); }

}  // namespace balsa
