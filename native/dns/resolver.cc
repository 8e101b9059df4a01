#include "dns/resolver.h"

#include <algorithm>

namespace balsa::dns {
namespace {

constexpr size_t kMaxAliases = 8;

std::string Label(const char* name, const std::string& value) { return std::string(",") + name + "=\"" + value + "\""; }

Code RefusalOf(const Query& query) {
  if (query.edns_version != 0) return kBadVers;
  return query.dns_class != kClassIn || query.type == kAxfr || query.type == kIxfr ? kRefused : kNoError;
}

}  // namespace

Resolver::Resolver(EventLoop* loop, const std::string& domain, uint16_t port)
    : domain_(domain),
      server_label_("server=\"dns://:" + std::to_string(port) + "\",view=\"\""),
      zone_(EncodeName(domain).value()),
      forwarder_(loop),
      random_(NowMs()) {}

bool Resolver::Answer(std::string_view message, const Address& client, bool is_tcp, Reply reply) {
  const auto parsed = ParseQuery(message);
  if (!parsed) return false;
  const Query& query = *parsed;
  if (query.error != kNoError) {
    reply(EncodeError(query));
    return true;
  }
  const size_t limit = is_tcp ? kMaxTcpSize : std::clamp<size_t>(query.udp_size, kMinUdpSize, kMaxUdpSize);
  auto respond = [this, is_tcp, reply = std::move(reply), start = NowSeconds(), size = message.size(),
                  type = query.type,
                  is_v6 = client.family() == AF_INET6](const std::string& response, const char* plugin) {
    const bool is_local = std::string_view(plugin) == "kubernetes";
    const std::string labels = server_label_ + Label("zone", is_local ? domain_ + "." : ".");
    const std::string with_proto = labels + Label("proto", is_tcp ? "tcp" : "udp");
    metrics_.requests.Add(with_proto + Label("family", is_v6 ? "2" : "1") + Label("type", TypeName(type)));
    metrics_.responses.Add(labels + Label("rcode", CodeName(CodeOf(response))) + Label("plugin", plugin));
    metrics_.duration.Add(labels, NowSeconds() - start);
    metrics_.request_size.Add(with_proto, size);
    metrics_.response_size.Add(with_proto, response.size());
    reply(response);
  };

  const Code refusal = RefusalOf(query);
  const Route route = Zone::RouteOf(query.name, query.type);
  if (auto answer = refusal == kNoError ? AnswerHere(route, query.type) : Response{refusal}) {
    FollowAlias(query, std::move(*answer), {}, client,
                [this, query, limit, respond, plugin = route.answer ? route.plugin : "kubernetes"](Response response) {
                  Shuffle(query.type, &response);
                  respond(EncodeResponse(query, response, limit), plugin);
                });
  } else if (route.name == query.name) {
    Forward(query, query.is_signed ? std::string(message) : EncodeQuery(query), route, client,
            [query, limit, is_tcp, respond](std::optional<std::string> response, const char* plugin) {
              const bool has_failed = !response || (is_tcp && IsTruncated(*response));
              respond(has_failed ? EncodeResponse(query, {kServFail}, limit) : Truncate(query, *response, limit),
                      plugin);
            });
  } else {
    Ask(query, route, client, [query, limit, respond](const Response& response, const char* plugin) {
      respond(EncodeResponse(query, response, limit), plugin);
    });
  }
  return true;
}

std::optional<Response> Resolver::AnswerHere(const Route& route, uint16_t type) const {
  if (route.answer) return route.answer;
  auto answer = zone_.Resolve(route.name, type);
  if (!answer && route.is_closed) return Response{.code = kNxDomain, .authoritative = true};
  return answer;
}

void Resolver::FollowAlias(const Query& query, Response response, std::vector<std::string> seen, const Address& client,
                           std::function<void(Response)> done) {
  const auto target = query.type == kCname ? std::nullopt : AliasTarget(response);
  // An ExternalName may lead to another, or to itself.
  if (!target || seen.size() == kMaxAliases || std::find(seen.begin(), seen.end(), *target) != seen.end())
    return done(std::move(response));
  seen.push_back(*target);
  // The code and the SOA are those of the last name (RFC 6604), so that a failure is not taken for a lack of addresses.
  auto join = [alias = response.answers[0], name = *target, done = std::move(done)](Response rest, const char* = "") {
    for (auto* section : {&rest.answers, &rest.additionals})
      for (std::string& record : *section) record = WithName(record, name);
    rest.answers.insert(rest.answers.begin(), alias);
    rest.authoritative = true;
    done(std::move(rest));
  };
  const Route route = Zone::RouteOf(*target, query.type);
  if (auto next = AnswerHere(route, query.type))
    return FollowAlias(query, std::move(*next), std::move(seen), client, join);
  Ask(query, route, client, join);
}

void Resolver::Ask(const Query& original, const Route& route, const Address& client, Resolved done) {
  Query query = MakeQuery(route.name, original.type);
  query.has_edns = original.has_edns;
  query.checking_disabled = original.checking_disabled;
  Forward(query, EncodeQuery(query), route, client,
          [name = route.name, done = std::move(done)](std::optional<std::string> response, const char* plugin) {
            done(response ? AnswersAbout(name, *response) : Response{kServFail}, plugin);
          });
}

void Resolver::Forward(const Query& query, std::string_view message, const Route& route, const Address& client,
                       Forwarded done) {
  const std::string labels = server_label_ + Label("zones", ".");
  const size_t source = route.upstreams ? std::hash<std::string>{}(*route.upstreams) : 0;
  if (auto cached = cache_.Get(query, NowMs(), source)) {
    metrics_.cache_hits.Add(labels + Label("type", CodeOf(*cached) == kNoError ? "success" : "denial"));
    ShuffleCached(query.type, &*cached);
    return done(std::move(cached), "cache");
  }
  metrics_.cache_misses.Add(labels);
  forwarder_.Forward(query, message, client.Host(), route.upstreams ? *route.upstreams : Zone::Upstreams(),
                     [this, query, source, done = std::move(done), start = NowSeconds()](
                         std::optional<std::string> response, const std::string& upstream) {
                       if (response) {
                         metrics_.forward_duration.Add("proxy_name=\"forward\"" + Label("to", upstream) +
                                                           Label("rcode", CodeName(CodeOf(*response))),
                                                       NowSeconds() - start);
                         if (!query.is_signed) RemoveHopOptions(&*response);
                         cache_.Put(query, *response, NowMs(), source);
                       }
                       done(std::move(response), "forward");
                     });
}

void Resolver::Shuffle(uint16_t type, Response* response) {
  if (type != kA && type != kAaaa) return;
  // Aliases stay before what they lead to.
  const auto addresses =
      std::find_if(response->answers.begin(), response->answers.end(), [type](const std::string& record) {
        size_t at = kQuestionPointer.size();
        if (!record.starts_with(kQuestionPointer)) ReadName(record, &(at = 0));
        return at + 2 <= record.size() && Read16(record, at) == type;
      });
  std::shuffle(addresses, response->answers.end(), random_);
}

void Resolver::ShuffleCached(uint16_t type, std::string* message) {
  if ((type != kA && type != kAaaa) || Read16(*message, 6) < 2) return;
  auto records = ReadRecords(*message);
  if (!records) return;
  const size_t size = type == kA ? 4 : 16;
  records->resize(Read16(*message, 6));
  std::erase_if(*records, [&](const Record& one) {
    return one.type != type || one.end != one.fields + kRecordFieldsSize + size;
  });
  // Only the addresses move: records may have names that others point to.
  for (size_t index = 1; index < records->size(); index++) {
    const Record &one = (*records)[index], &other = (*records)[random_() % (index + 1)];
    if (&one == &other || one.name != other.name) continue;
    std::swap_ranges(message->data() + one.end - size, message->data() + one.end, message->data() + other.end - size);
  }
}

std::string Resolver::MetricsText() {
  metrics_.cache_entries.Set(server_label_ + Label("zones", ".") + Label("type", "success"), cache_.size());
  return metrics_.Text();
}

}  // namespace balsa::dns
