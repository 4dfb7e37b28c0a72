-- Asks an HTTP service whether a request may pass. It follows Envoy's ext_authz filter, which accepts
-- only status 200 and cannot turn a refusal into a redirect. The table `settings` precedes this text.

local hop_by_hop = {connection = true, ["keep-alive"] = true, ["transfer-encoding"] = true, ["content-length"] = true, upgrade = true}

local function values(value)
  return type(value) == "table" and value or {value}
end

local function hyphenated(name)
  return (name:gsub("_", "-"))
end

-- CGI and WSGI do not distinguish `_` from `-`, so a client must not add another spelling of a header
-- that the policy or the proxy controls.
local controlled, listed = {}, {}
for name in pairs(settings.headers) do controlled[hyphenated(name)] = true end
for _, name in ipairs(settings.take) do controlled[hyphenated(name)] = true end
for _, name in ipairs(settings.send) do controlled[hyphenated(name)], listed[name] = true, true end

local function is_withheld(name)
  local plain = hyphenated(name)
  if hop_by_hop[plain] or plain:find("^:") or plain:find("^x%-supercluster%-scratch%-") then return true end
  return not listed[name] and (controlled[plain] or plain:find("^x%-envoy%-") or plain ~= name and plain:find("^x%-forwarded%-"))
end

-- sent_names returns the names of the request headers that the service receives.
local function sent_names(headers)
  if not settings.send_all then return settings.send end
  local names, seen = {}, {expect = true, te = true}
  for name in pairs(headers) do
    if not (seen[name] or is_withheld(name)) then
      names[#names + 1], seen[name] = name, true
    end
  end
  return names
end

local function check_headers(headers)
  local check = {[":method"] = headers:get(":method"), [":authority"] = headers:get(":authority"), [":path"] = settings.path}
  for _, name in ipairs(sent_names(headers)) do
    local all = {}
    for i = 0, headers:getNumValues(name) - 1 do
      all[i + 1] = headers:getAtIndex(name, i)
    end
    if #all > 0 then
      check[name] = all
    end
  end
  check["x-forwarded-method"], check["x-forwarded-host"], check["x-forwarded-uri"] = check[":method"], check[":authority"], headers:get(":path")
  for name, scratch in pairs(settings.headers) do
    check[name] = headers:get(scratch)
    if settings.omit_empty and check[name] == "" then check[name] = nil end
    headers:remove(scratch)
  end
  if settings.headers.host then
    check[":authority"], check.host = assert(check.host, "the host is empty"), nil
  end
  return check
end

local function allow(handle, response)
  local headers = handle:headers()
  for _, name in ipairs(settings.take) do
    if response[name] then
      headers:remove(name)
      for _, value in ipairs(values(response[name])) do
        headers:add(name, value)
      end
    end
  end
  if response["set-cookie"] then
    handle:streamInfo():dynamicMetadata():set(settings.metadata, "cookies", values(response["set-cookie"]))
  end
end

-- If a check has the content type of gRPC, this proxy and those on the way report errors with status 200
-- and a gRPC status. Those that are not listed count as a refusal.
local grpc_statuses = {["4"] = "504", ["14"] = "503", ["16"] = "401"}

-- ask returns the headers and the body of a refusal, or nothing.
local function ask(handle)
  local headers = handle:headers()
  local login = headers:get(settings.login)
  headers:remove(settings.login)
  local options = {timeout_ms = settings.timeout, return_duplicate_headers = true, send_xff = false}
  local response, body = handle:httpCall(settings.cluster, check_headers(headers), nil, options)
  if settings.drop_credentials then
    for _, name in ipairs(settings.take) do handle:headers():remove(name) end
  end
  local code = response["grpc-status"]
  if response[":status"] == "200" and code and code ~= "0" then
    response, body = {[":status"] = grpc_statuses[code] or "403"}, nil
  end
  local status = tonumber(response[":status"])
  if status == 200 or settings.accept_2xx and status > 200 and status < 300 then
    return allow(handle, response)
  elseif status < 200 or status >= 500 then -- respond would fail with such a status
    return not settings.fail_open and {[":status"] = "503"} or nil
  elseif status == 401 and settings.redirects then
    return {[":status"] = "302", location = login, ["set-cookie"] = response["set-cookie"]}
  end
  for name in pairs(hop_by_hop) do
    response[name] = nil
  end
  return response, body and body:sub(1, settings.max_body)
end

function envoy_on_request(handle)
  -- Envoy lets a request pass after an error in a script.
  local ok, refusal, body = pcall(ask, handle)
  if not ok then
    handle:logErr("external authorization failed: " .. tostring(refusal))
    refusal, body = {[":status"] = "503"}, nil
  end
  if refusal and not pcall(handle.respond, handle, refusal, body) then
    handle:respond({[":status"] = "503"})
  end
end

function envoy_on_response(handle)
  local kept = handle:streamInfo():dynamicMetadata():get(settings.metadata)
  for _, cookie in ipairs(kept and kept.cookies or {}) do
    handle:headers():add("set-cookie", cookie)
  end
end
