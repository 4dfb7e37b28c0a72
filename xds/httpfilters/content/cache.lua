-- A shared HTTP cache (RFC 9111) without revalidation.
--
-- The value of a key is "STORED EXPIRES\nHEADERS\nBODY", with times in milliseconds. If responses vary, it is "vary NAMES"
-- instead, and each response has a longer key with the values of those headers.
local cache = {}

local max_body = 2 * 1024 * 1024
local no_type = "none/none" -- keeps Envoy from adding a content type to a hit

local function set_of(words)
  local set = {}
  for word in words:gmatch("%S+") do set[word] = true end
  return set
end

local bypassing = {"authorization", "range", "if-match", "if-unmodified-since", "upgrade", "transfer-encoding", "x-http-method-override"}
local cacheable = set_of("200 203 204 300 301 302 307 308 404 410")
local unstored = set_of("age connection content-length keep-alive proxy-connection te trailer transfer-encoding upgrade x-envoy-upstream-service-time")
local in_304 = set_of("age cache-control content-location date etag expires last-modified vary")

local function has_any(headers, names)
  for _, name in ipairs(names) do
    if headers:get(name) then return true end
  end
  return false
end

-- lines returns headers as text. Each line ends with a line feed, which no header contains.
local function lines(headers, omitted)
  local all = {}
  for name, value in pairs(headers) do
    if not omitted[name] then all[#all + 1] = name .. " " .. value .. "\n" end
  end
  return table.concat(all)
end

-- parse returns a list of values for each name in the result of lines.
local function parse(text)
  local headers = {}
  for name, value in text:gmatch("(%S+) ([^\n]*)\n") do
    headers[name] = headers[name] or {}
    table.insert(headers[name], value)
  end
  return headers
end

local function variant_key(key, names, request)
  local parts, headers = {key}, parse(request)
  for name in names:gmatch("[^%s,]+") do
    parts[#parts + 1] = headers[name] and name .. " " .. table.concat(headers[name], ",") or name
    headers[name] = nil -- a repeated name must not multiply the size of the key
  end
  return table.concat(parts, "\n")
end

local function hit(request, entry, from, age)
  local last = entry:find("\n\n", from, true)
  local headers = parse(entry:sub(from, last))
  local function first(name) return headers[name] and headers[name][1] end
  headers.age = http.number(math.floor(math.max(0, age) / 1000))
  if first(":status") == "200" and http.unchanged(request, first("etag"), first("last-modified")) then
    for name in pairs(headers) do headers[name] = in_304[name] and headers[name] or nil end
    headers[":status"] = "304"
    return headers
  end
  headers["content-type"] = headers["content-type"] or no_type
  return headers, entry:sub(last + 2)
end

-- take removes a header that cacheFactsOf or cacheMutations has written, and returns its value.
local function take(request, name)
  local value = request:get("x-supercluster-scratch-cache-" .. name)
  request:remove("x-supercluster-scratch-cache-" .. name)
  return value or ""
end

-- request returns the headers and body of a stored response, if there is one.
function cache.request(handle, route)
  local request = handle:headers()
  local method, bypassed, new_host = request:get(":method"), take(request, "bypass") == "true", take(request, "key")
  http.remember(handle, "cache", "BYPASS")
  if take(request, "personal") == "true" or bypassed or method ~= "GET" and method ~= "HEAD" or (request:get("content-length") or "0") ~= "0" or
    has_any(request, bypassing) or has_any(request, route.bypass or {}) then
    return
  end
  local key = table.concat({
    request:get("x-forwarded-proto") or "", (request:get(":authority") or ""):lower(), request:get("x-forwarded-host") or "",
    request:get("x-forwarded-client-cert") and "certified" or "", request:get(":path") or "", request:get("x-envoy-original-path") or "",
    handle:streamInfo():filterState():get("supercluster.listener") or "", new_host,
  }, "\n")
  local entry, text = store.get(route.scope .. key), nil
  if entry and entry:sub(1, 5) == "vary " then
    text = lines(request, {})
    entry = store.get(variant_key(route.scope .. key, entry:sub(6), text))
  end
  local stored, expires, from = (entry or ""):match("^(%-?%d+) (%d+)\n()")
  local now = handle:timestamp()
  if stored and now < tonumber(expires) then
    http.remember(handle, "cache", "HIT")
    return hit(request, entry, from, now - stored)
  end
  http.remember(handle, "cache", stored and "EXPIRED" or "MISS")
  if method == "GET" then
    http.remember(handle, "miss", {key = key, request = text or lines(request, {}), private = request:get("x-forwarded-client-cert") ~= nil})
  end
end

-- lifetime returns for how many seconds a response is fresh. That of an authenticated user must say that it can be shared.
local function lifetime(headers, route, private, now)
  local control, status = {}, headers:get(":status")
  for name, value in (headers:get("cache-control") or ""):lower():gmatch('([%w-]+)=?"?(%d*)') do
    control[name] = control[name] or tonumber(value) or 0
  end
  if control["no-store"] or control["no-cache"] or control.private or headers:get("set-cookie") then return 0 end
  if headers:get("x-accel-expires") == "0" then return 0 end -- services that were written for NGINX rely on it
  if private and not control.public and not control["s-maxage"] then return 0 end
  local seconds, listed = control["s-maxage"] or control["max-age"], route.statuses[status]
  if not seconds and headers:get("expires") then
    seconds = (http.seconds(headers:get("expires")) or 0) - (http.seconds(headers:get("date")) or now / 1000)
  end
  if not seconds then return listed and route.ttl or 0 end
  return (listed or cacheable[status]) and math.min(seconds, 2 ^ 31) or 0
end

-- varies_by_hidden reports whether a response depends on a header whose original value the cache may not have seen.
local function varies_by_hidden(route, vary, request)
  if not route.hidden then return false end
  local present = route.removes_any and parse(request)
  for name in vary:gmatch("[^%s,;]+") do
    if route.hidden[name] or present and not present[name] then return true end
  end
  return false
end

-- collect returns the body of a response while it streams to the client, or nil if it is too large or has trailers.
local function collect(handle)
  local parts, size = {}, 0
  for chunk in handle:bodyChunks() do
    size = size + chunk:length()
    if size > max_body then return nil end
    parts[#parts + 1] = chunk:getBytes(0, chunk:length())
  end
  return not handle:trailers() and table.concat(parts) or nil
end

-- response stores the response to a miss. The scope comes from the route, since scripts of users can change the state.
function cache.response(handle, route, state)
  local headers, miss, now = handle:headers(), state.miss, handle:timestamp()
  if state.cache == "HIT" and headers:get("content-type") == no_type then headers:remove("content-type") end
  if not miss or not headers:get("x-envoy-upstream-service-time") then return end -- only responses of the service have it
  local seconds, length = lifetime(headers, route, route.private or miss.private, now), tonumber(headers:get("content-length") or "")
  local age, vary = math.min(tonumber((headers:get("age") or ""):match("^%d+") or "0"), 2 ^ 31), (headers:get("vary") or ""):lower()
  if seconds <= age or (length or 0) > max_body or vary:find("*", 1, true) or (headers:get("content-type") or ""):find("^text/event%-stream") then
    return
  end
  if varies_by_hidden(route, vary, miss.request) then return end
  if headers:get("content-encoding") and not vary:find("accept-encoding", 1, true) then vary = vary .. ",accept-encoding" end
  local key, stored = route.scope .. miss.key, now - age * 1000
  local head = http.number(stored) .. " " .. http.number(stored + seconds * 1000) .. "\n" .. lines(headers, unstored) .. "\n"
  local body = collect(handle)
  if not body or length and length ~= #body then return end
  if vary ~= "" then
    store.put(key, "vary " .. vary)
    key = variant_key(key, vary, miss.request)
  end
  store.put(key, head .. body)
end

return cache
