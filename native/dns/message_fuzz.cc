// Reads the input as a client's query, as an upstream's response, as a zone file and as rules. Run it in an empty
// directory.
#include <cstdlib>

#include "dns/cache.h"
#include "dns/zone.h"

using namespace balsa::dns;

/// The resolver makes a query of a route's name.
static void CheckRoute(const Route& route) {
  if (ParseQuery(EncodeQuery(MakeQuery(route.name, kA))).value().error != kNoError) abort();
}

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string input(reinterpret_cast<const char*>(data), size);
  static const Zone zone(EncodeName("a").value());
  FindInZoneFile(input, EncodeName("a").value(), kA);
  const std::vector<std::string> answers = ExpandResponse(input).answers;
  CheckRoute(ApplyRules(input, EncodeName("x.a").value(), size % 2 == 0 ? kA : kPtr));
  if (size < kHeaderSize) return 0;

  std::string asked = input;
  Write16(&asked, 2, 0);
  const Query query = ParseQuery(asked).value();
  if (query.error != kNoError) return 0;
  zone.Resolve(query.name, query.type);
  CheckRoute(ApplyRules("zone .\nsuffix .a .a-longer-suffix.b\nhost .a 5 192.0.2.1\n", query.name, query.type));
  if (!ReadRecords(EncodeResponse(query, AnswersAbout(query.name, input), kMaxTcpSize))) abort();
  // Whatever an upstream says, what we make of it is well-formed and fits.
  const std::string response = EncodeResponse(query, {.answers = answers}, kMinUdpSize);
  if (response.size() > kMinUdpSize || !ReadRecords(response) || !IsResponseTo(query, query.id, response)) abort();
  std::string relayed = input;
  RemoveHopOptions(&relayed);
  if (relayed.size() > input.size() || Truncate(query, relayed, kMinUdpSize).size() > kMinUdpSize) abort();

  Cache cache(1000, 30);
  cache.Put(query, input, 0);
  const auto cached = cache.Get(query, 999);
  if (cached && *cached != input) abort();
  return 0;
}
