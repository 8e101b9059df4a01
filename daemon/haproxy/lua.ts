import { localVariable } from './encoding.ts';
import { authHeaderLocal } from './routing.ts';

/**
 * Lua code for what HAProxy's own rules cannot do. It is loaded only while a route needs it, and gets users' text
 * through variables alone.
 */
export const luaSource = String.raw`
local function md5(txn, text) return txn.c:digest(text, "md5") end

-- The default hash of htpasswd, which crypt(3) lacks.
core.register_action("apr1", { "http-req" }, function(txn)
  local password, salt = txn.f:http_auth_pass(), txn:get_var("txn.hash"):match("^%$apr1%$([^$]*)")
  if password == nil or #password > 256 then return end
  local text = password .. "$apr1$" .. salt .. md5(txn, password .. salt .. password):rep(16):sub(1, #password)
  local bits = #password
  while bits > 0 do
    text = text .. (bits & 1 == 1 and "\0" or password:sub(1, 1))
    bits = bits >> 1
  end
  local sum = md5(txn, text)
  for round = 0, 999 do
    local odd = round & 1 == 1
    sum = md5(txn, (odd and password or sum) .. (round % 3 > 0 and salt or "") .. (round % 7 > 0 and password or "") .. (odd and sum or password))
  end
  local digits, result = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz", ""
  for _, places in ipairs({ { 1, 7, 13 }, { 2, 8, 14 }, { 3, 9, 15 }, { 4, 10, 16 }, { 5, 11, 6 }, { 12 } }) do
    local value = 0
    for _, place in ipairs(places) do value = value << 8 | sum:byte(place) end
    for _ = 0, #places do
      result = result .. digits:sub((value & 63) + 1, (value & 63) + 1)
      value = value >> 6
    end
  end
  txn:set_var("txn.computed", "$apr1$" .. salt .. "$" .. result)
end)

local not_forwarded = {
  ["host"] = true, ["connection"] = true, ["content-length"] = true, ["transfer-encoding"] = true, ["te"] = true,
  ["expect"] = true, ["upgrade"] = true,
}

-- Asks the authentication service through the frontend "auth". Any failure leaves txn.auth_status unset.
core.register_action("auth", { "http-req" }, function(txn, address, upstream)
  local own = {
    ["host"] = txn:get_var("txn.auth_host"),
    ["x-original-url"] = txn:get_var("txn.auth_url"),
    ["x-original-method"] = txn.f:method(),
    ["x-forwarded-method"] = txn.f:method(),
    ["x-forwarded-uri"] = txn.f:pathq(),
    ["x-auth-request-redirect"] = txn.f:pathq(),
  }
  for index = 1, math.huge do
    local name, value = (txn:get_var("txn.auth_header" .. index) or ""):match("^([^:]+):(.*)")
    if name == nil then break end
    own[name:lower()] = value
  end
  own["x-balsa-upstream"], own["x-sent-from"], own["connection"], own["content-length"] = upstream, "balsa-ingress", "close", "0"
  local lines = { (txn:get_var("txn.auth_line")) }
  for name, value in pairs(own) do
    if value ~= "" then lines[#lines + 1] = name .. ": " .. value end
  end
  local copied, kept = txn:get_var("txn.auth_copy") or "", txn:get_var("txn.auth_keep") or ""
  for name, values in pairs(txn.http:req_get_headers()) do
    if not not_forwarded[name] and not own[name] then
      for index = 0, #values do lines[#lines + 1] = name .. ": " .. values[index] end
    end
    -- The service sees the client's header, and the backend only the service's. CGI reads an underscore as a dash.
    if copied:gsub("_", "-"):find(":" .. name:gsub("_", "-") .. ":", 1, true) then txn.http:req_del_header(name) end
  end
  local socket = core.tcp()
  socket:settimeout(30)
  if not socket:connect(address) then return end
  socket:send(table.concat(lines, "\r\n") .. "\r\n\r\n")
  local status, headers
  repeat
    status, headers = tonumber((socket:receive("*l") or ""):match("^HTTP/%S+ (%d+)")), {}
    while status do
      local line = socket:receive("*l")
      if line == nil then status = nil elseif line == "" then break else headers[#headers + 1] = { line:match("^([^:]*): ?(.*)") } end
    end
  until status == nil or status >= 200
  socket:close()
  if status == nil then return end
  local cookies = {}
  for _, header in ipairs(headers) do
    local name, value = header[1]:lower(), header[2]
    if name == "www-authenticate" then txn:set_var("txn.auth_challenge", value) end
    if name == "set-cookie" then cookies[#cookies + 1] = value end
    if copied:find(":" .. name .. ":", 1, true) then txn.http:req_add_header(name, value) end
    if kept:find(":" .. name .. ":", 1, true) then txn:set_var("${localVariable(authHeaderLocal(''))}" .. txn.c:hex(name), value) end
  end
  for index = 1, math.min(#cookies, 4) do txn:set_var("txn.auth_cookie" .. index, cookies[index]) end
  txn:set_var("txn.auth_status", status)
end, 2)

-- Limits a body whose length is not declared. An error is the only way to stop it that HAProxy 2.6 answers, with the page for 400.
local BodyLimit = { id = "body-limit", flags = filter.FLT_CFG_FL_HTX }
BodyLimit.__index = BodyLimit

function BodyLimit:new() return setmetatable({ seen = 0 }, BodyLimit) end

function BodyLimit:start_analyze(txn, channel)
  if not channel:is_resp() then filter.register_data_filter(self, channel) end
end

function BodyLimit:http_payload(txn, message)
  self.seen = self.seen + #(message:body() or "")
  if self.seen > txn:get_var("txn.max_body") then error("request body too large", 0) end
end

core.register_filter("body-limit", BodyLimit, function(class) return class end)

-- Answers a request that HAProxy would end in silence, which tells the client to send it again. See retries.ts.
local AlwaysAnswer = { id = "always-answer", flags = filter.FLT_CFG_FL_HTX }
AlwaysAnswer.__index = AlwaysAnswer

function AlwaysAnswer:new() return setmetatable({}, AlwaysAnswer) end

function AlwaysAnswer:end_analyze(txn, channel)
  if not channel:is_resp() or txn:get_var("txn.needs_answer") == nil then return end
  txn:done({ status = 502, headers = { ["content-type"] = { "text/plain" } }, body = "502 Bad Gateway" })
end

core.register_filter("always-answer", AlwaysAnswer, function(class) return class end)
`;
