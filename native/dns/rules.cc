#include "dns/rules.h"

#include <arpa/inet.h>

#include <algorithm>
#include <charconv>

namespace balsa::dns {
namespace {

/// Removes the text up to `separator` from `rest`, and returns it.
std::string_view Take(std::string_view* rest, char separator) {
  const std::string_view first = rest->substr(0, rest->find(separator));
  rest->remove_prefix(std::min(rest->size(), first.size() + 1));
  return first;
}

/// `.a.b`, as the rules write names, with each label where it is in wire format. The root is empty.
std::string Dotted(std::string_view name) {
  std::string text;
  for (const std::string_view label : LabelsOf(name)) {
    text += '.';
    for (const char each : label) text += each == '.' ? '?' : each;
  }
  return text;
}

bool IsBelow(std::string_view name, std::string_view zone) {
  return zone.starts_with('.') && name.size() > zone.size() && name.ends_with(zone);
}

bool IsWithin(std::string_view name, std::string_view zone) {
  return zone == "." || name == zone || IsBelow(name, zone);
}

std::optional<std::string> WireName(std::string_view dotted) {
  return dotted.starts_with('.') ? EncodeName(dotted.substr(1)) : std::nullopt;
}

uint32_t TakeNumber(std::string_view* fields) {
  const std::string_view text = Take(fields, ' ');
  uint32_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

/// Adds a record, if `text` is data of that type.
void AddRecord(uint16_t type, uint32_t ttl, std::string_view text, Response* response) {
  std::optional<std::string> data;
  char address[16];
  if (type == kPtr || type == kCname) data = WireName(text);
  if ((type == kA || type == kAaaa) &&
      inet_pton(type == kA ? AF_INET : AF_INET6, std::string(text).c_str(), address) == 1)
    data.emplace(address, type == kA ? 4 : 16);
  if (data) response->answers.push_back(EncodeRecord(kQuestionPointer, type, ttl, *data));
}

bool IsInScope(std::string_view name, std::string_view scope, std::string_view domain) {
  if (scope == "within") return IsWithin(name, domain);
  if (scope == "exact") return name == domain;
  return IsBelow(name, domain) && (scope == "below" || name.find('.', 1) == name.size() - domain.size());
}

/// The response of a `template` line, from the fields behind its zone; nothing if it is for other questions.
std::optional<Response> FromTemplate(std::string_view fields, std::string_view dotted, uint16_t type) {
  const uint32_t for_type = TakeNumber(&fields);
  const std::string_view scope = Take(&fields, ' '), domain = Take(&fields, ' ');
  if ((for_type != type && for_type != kAny) || !IsInScope(dotted, scope, domain)) return std::nullopt;
  Response response{.code = static_cast<Code>(TakeNumber(&fields) & 0xf), .authoritative = true};
  while (!fields.empty()) {
    const uint32_t record_type = TakeNumber(&fields), ttl = TakeNumber(&fields);
    const std::string_view data = Take(&fields, ' ');
    if (record_type == type || record_type == kCname || type == kAny) AddRecord(record_type, ttl, data, &response);
  }
  return response;
}

/// Returns the name that a rewrite rule gives; nothing if the rule does not match, or the name would be too long.
std::optional<std::string> Rewritten(std::string_view kind, std::string_view from, std::string_view to,
                                     const std::string& name, const std::string& dotted) {
  if (kind == "exact" ? dotted != from : (kind != "below" && kind != "suffix") || !IsBelow(dotted, from))
    return std::nullopt;
  const auto target = WireName(to);
  if (!target || kind != "suffix") return target;
  size_t at = 0;
  return ReadName(name.substr(0, dotted.size() - from.size()) + *target, &at);
}

}  // namespace

Route ApplyRules(std::string_view rules, const std::string& name, uint16_t type) {
  Route route{name};
  if (rules.empty()) return route;
  std::string dotted = Dotted(name);
  bool is_in_zone = false, is_rewritten = false;
  while (!rules.empty()) {
    std::string_view fields = Take(&rules, '\n');
    const std::string_view kind = Take(&fields, ' ');
    const std::string_view subject = Take(&fields, ' ');
    if (kind == "zone") {
      if (is_in_zone) break;
      is_in_zone = IsWithin(dotted, subject);
    } else if (!is_in_zone) {
      continue;
    } else if (kind == "host" || kind == "ptr") {
      if (dotted != subject) continue;
      if (!route.answer) route.answer = Response{.authoritative = true};
      const uint32_t ttl = TakeNumber(&fields);
      if (type != kCname) AddRecord(type, ttl, fields, &*route.answer);
    } else if (kind == "template") {
      if (route.answer || !IsWithin(dotted, subject)) continue;
      if (auto answer = FromTemplate(fields, dotted, type)) return {route.name, std::move(answer), "template"};
    } else if (kind == "forward" || kind == "system" || kind == "closed") {
      if (!IsWithin(dotted, subject)) continue;
      route.is_closed = kind == "closed";
      if (kind == "forward") route.upstreams.emplace();
      while (route.upstreams && !fields.empty()) route.upstreams->append(Take(&fields, ' ')).append("\n");
      break;
    } else if (auto target = is_rewritten ? std::nullopt : Rewritten(kind, subject, fields, name, dotted)) {
      route.name = std::move(*target);
      dotted = Dotted(route.name);
      is_rewritten = true;
    }
  }
  return route;
}

Response AnswersAbout(std::string_view name, std::string_view message) {
  Response response = ExpandResponse(message);
  for (std::string& record : response.answers) {
    if (LowerCase(std::string_view(record).substr(0, name.size())) == name)
      record.replace(0, name.size(), kQuestionPointer);
  }
  return response;
}

}  // namespace balsa::dns
