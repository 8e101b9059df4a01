#include "dns/cache.h"

#include <cstdio>
#include <cstdlib>

#define CHECK(condition)                                           \
  do {                                                             \
    if (condition) break;                                          \
    printf("%s:%d: failed: %s\n", __FILE__, __LINE__, #condition); \
    exit(1);                                                       \
  } while (false)

namespace balsa::dns {
namespace {

Query Ask(const char* name) { return MakeQuery(EncodeName(name).value(), kA); }
std::string A(uint32_t ttl) { return EncodeRecord(kQuestionPointer, kA, ttl, "\xc0\x01\x02\x01"); }
std::string Respond(const char* name, const Response& response) { return EncodeResponse(Ask(name), response, 512); }

void TtlsCountDownAndEnd() {
  Cache cache(10000, 30);
  cache.Put(Ask("x.example"), Respond("x.example", {.answers = {A(100), A(20)}}), 0);
  CHECK(cache.Get(Ask("X.example"), 5000) == Respond("X.example", {.answers = {A(95), A(15)}}));
  CHECK(!cache.Get(Ask("x.example"), 20000));
  cache.Put(Ask("x.example"), Respond("x.example", {.answers = {A(100)}}), 0);
  CHECK(cache.Get(Ask("x.example"), 29999));
  CHECK(!cache.Get(Ask("x.example"), 30000));
}

void NegativeAnswersAreKeptAsLongAsTheirSoaSays() {
  Cache cache(10000, 30);
  const std::string soa = EncodeRecord(kQuestionPointer, kSoa, 100, std::string(21, '\0') + '\7');
  cache.Put(Ask("x.example"), Respond("x.example", {.code = kNxDomain, .authorities = {soa}}), 0);
  CHECK(cache.Get(Ask("x.example"), 6999));
  CHECK(!cache.Get(Ask("x.example"), 7000));
  cache.Put(Ask("y.example"), Respond("y.example", {kNxDomain}), 0);
  CHECK(!cache.Get(Ask("y.example"), 0));
}

void FailuresAndOtherQuestionsAreNotKept() {
  Cache cache(10000, 30);
  cache.Put(Ask("x.example"), Respond("x.example", {.code = kServFail, .answers = {A(9)}}), 0);
  cache.Put(Ask("x.example"), Respond("y.example", {.answers = {A(9)}}), 0);
  CHECK(cache.size() == 0);
}

void TheLeastRecentlyUsedAreEvicted() {
  Cache cache(2 * (Cache::kEntryOverhead + 50), 30);
  const auto put = [&](const char* name) { cache.Put(Ask(name), Respond(name, {.answers = {A(9)}}), 0); };
  put("a.example");
  put("b.example");
  CHECK(cache.Get(Ask("a.example"), 0));
  put("c.example");
  CHECK(cache.Get(Ask("a.example"), 0));
  CHECK(!cache.Get(Ask("b.example"), 0));
}

}  // namespace
}  // namespace balsa::dns

int main() {
  using namespace balsa::dns;
  TtlsCountDownAndEnd();
  NegativeAnswersAreKeptAsLongAsTheirSoaSays();
  FailuresAndOtherQuestionsAreNotKept();
  TheLeastRecentlyUsedAreEvicted();
  puts("ok");
}
