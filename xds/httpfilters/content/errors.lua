-- Replaces error responses. A response can precede the request phase of this script, so another filter describes its request
-- in the headers that content_errors.go names.
local errors = {}

local max_file = 250 * 1024 -- less than the smallest buffer of a stream
local facts_header, location_header = "x-supercluster-scratch-response", "x-supercluster-scratch-location-"
local of_old_body = {
  "accept-ranges", "content-digest", "content-disposition", "content-encoding", "content-language", "content-md5", "content-range",
  "content-type", "digest", "etag", "last-modified", "repr-digest", "transfer-encoding",
}

local warned = 0

local function body_of(handle, page)
  if not page.file then return page.body or "" end
  local text, reason = system.read(page.file, max_file)
  if not text and os.time() - warned >= 60 then
    warned = os.time()
    handle:logWarn("the error page " .. page.file .. " " .. reason)
  end
  return text
end

local function replace(handle, page, body, location, head)
  local headers = handle:headers()
  local streams = headers:get("transfer-encoding") or (tonumber(headers:get("content-length") or "") or 0) > 0
  for _, name in ipairs(of_old_body) do headers:remove(name) end
  if page.status then headers:replace(":status", page.status) end
  if location then headers:replace("location", location) else headers:replace("content-type", page.type) end
  headers:replace("content-length", tostring(#body))
  if head then return end
  if not streams then
    handle:body(true):setBytes(body)
    return
  end
  for chunk in handle:bodyChunks() do -- the old body is not buffered, so it can have any size
    chunk:setBytes(body)
    body = ""
  end
end

-- response sets the status of a limit, and then reports whether a page has replaced the response. route is nil without pages.
function errors.response(handle, route, state)
  local headers, locations = handle:headers(), {}
  local method, details = (headers:get(facts_header) or ""):match("^(%S*) ?(.*)$")
  headers:remove(facts_header)
  if details == "local_rate_limited" and headers:get(":status") == "429" then -- a gRPC call keeps its code
    headers:replace(":status", handle:filterContext():get("limit_status") or "429")
  end
  if not route then return false end
  for n = 1, route.redirects do
    locations[n] = headers:get(location_header .. n)
    headers:remove(location_header .. n)
  end
  local status = headers:get(":status")
  if tonumber(status) < 400 or route.keep_answer and details == "direct_response" then return false end
  local own = details ~= "via_upstream" and state.cache ~= "HIT"
  for _, page in ipairs(handle:filterContext():get("pages")) do
    if page.statuses[status] and (own or page.intercept) then
      local body, location = body_of(handle, page), locations[page.redirect or 0]
      if not body or page.redirect and not location then return false end
      replace(handle, page, body, location, method == "HEAD")
      return true
    end
  end
  return false
end

return errors
