-- Chooses the content coding of a response. transform_compress.go describes how the choice reaches the compressors.

local default_types = {
  "text/*", "*/*+json", "*/*+xml", "application/json", "application/x-json", "application/x-ndjson", "application/xml",
  "application/javascript", "application/x-javascript", "application/ecmascript",
}

-- accepted returns those of some codings that an accept-encoding header allows, separated by spaces.
local function accepted(codings, header)
  local weights, all = {}, {}
  for item in header:gmatch("[^,]+") do
    weights[item:match("[^%s;]+") or ""] = tonumber(item:match(";%s*q%s*=%s*([%d.]+)") or "1") or 0
  end
  for _, coding in ipairs(codings) do
    if (weights[coding] or weights["*"] or 0) > 0 then all[#all + 1] = coding end
  end
  return table.concat(all, " ")
end

-- listed reports whether a content type is among some types. gRPC has its own compression.
local function listed(kind, types)
  local main, sub = kind:lower():match("^%s*([^%s;/]+)/([^%s;,]+)")
  if not main or main == "application" and (sub == "grpc" or sub:find("^grpc%+")) then return false end
  local suffix = "*" .. (sub:match("%+[^+]+$") or "")
  for _, t in ipairs(types) do
    local m, s = t:match("^(.-)/(.*)$")
    if (m == main or m == "*") and (s == sub or s == "*" or s == suffix) then return true end
  end
  return false
end

local function add_vary(headers)
  local vary = headers:get("vary")
  if not vary then
    headers:add("vary", "Accept-Encoding")
  elseif not vary:lower():find("accept-encoding", 1, true) then
    headers:replace("vary", vary .. ", Accept-Encoding")
  end
end

-- choose returns the coding of a response, or nil.
local function choose(handle, headers, kind)
  local context, status, length = handle:filterContext(), headers:get(":status"), tonumber(headers:get("content-length") or "")
  if headers:get("content-encoding") or (headers:get("cache-control") or ""):lower():find("no-transform", 1, true) then return end
  if status == "304" and not kind then return add_vary(headers) end -- it replaces the stored vary header
  if status == "101" or status == "204" or not kind or not listed(kind, context:get("types") or default_types) then return end
  if status == "206" or status == "304" then return add_vary(headers) end -- a range counts the bytes of the uncompressed content
  if length and length < context:get("min_size") then return end
  add_vary(headers)
  local request = handle:streamInfo():dynamicMetadata():get("compress")
  for coding in (request and request.accepted or ""):gmatch("%a+") do
    if length or coding ~= "zstd" then return coding end
  end
end

function envoy_on_request(handle)
  local codings = accepted(handle:filterContext():get("with"), handle:headers():get("accept-encoding") or "")
  handle:streamInfo():dynamicMetadata():set("compress", "accepted", codings)
end

function envoy_on_response(handle)
  local headers = handle:headers()
  local kind = headers:get("content-type")
  local coding = choose(handle, headers, kind)
  headers:replace("content-type", "coding/" .. (coding or "none") .. (kind and ";" .. kind or ""))
  if not coding then return end
  -- These headers describe the uncompressed bytes.
  for _, name in ipairs({"accept-ranges", "content-md5", "digest", "content-digest", "repr-digest"}) do headers:remove(name) end
  local etag = headers:get("etag")
  if etag and not etag:find("^[Ww]/") then headers:replace("etag", "W/" .. etag) end
end
