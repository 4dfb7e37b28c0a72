-- Chooses the file for a request, and evaluates its conditions and range. Envoy's file server then streams the file.
local files = {}

-- file_name decodes a path. It returns nil for one that is not the plain spelling of a name, which could avoid the route
-- that the plain spelling matches. The file server would cut a name at a question mark.
local function file_name(path)
  if path:find("%%2[fF]") or path:gsub("%%%x%x", ""):find("%", 1, true) then return nil end
  local name = path:gsub("%%(%x%x)", function(hex) return string.char(tonumber(hex, 16)) end)
  if name:find("[%c\\?]") or name:find("//", 1, true) then return nil end
  return name
end

-- respelled returns the spelling of a path that routes and access rules are certain to match, if the path has another.
local function respelled(path)
  local name = file_name(path)
  local plain = name and name:gsub('[ "#%%<>^`{|}\128-\255]', function(c) return ("%%%02X"):format(c:byte()) end)
  return plain ~= path and plain or nil
end

-- below_root returns the name of a file within the root, with a leading slash, or nil.
local function below_root(name, prefix)
  if not name then return nil end
  if name .. "/" == prefix then return "" end
  if name:sub(1, #prefix) ~= prefix then return nil end
  name = name:sub(#prefix + 1)
  if prefix:sub(-1) == "/" then name = "/" .. name end
  if name:sub(1, 1) ~= "/" then return nil end -- /assetsprivate would avoid a route for /assets/private
  return not (name .. "/"):find("/%.%.?/") and name or nil
end

local function regular(name, kind, size, modified)
  if kind == "file" then return {name = name, size = size, modified = modified} end
  return nil, kind and 403 or 404
end

-- configured finds a file that the route names, and chosen one whose name depends on the request.
local function configured(route, name) return regular(name, system.find(route.root .. name)) end

local function chosen(route, name) return regular(name, system.find_exact(route.root, name)) end

-- is_guarded reports whether an index file belongs to a route with another access policy.
local function is_guarded(route, path, name)
  if not route.guarded then return false end
  for at in path:gmatch("()/.") do
    if route.guarded[path:sub(1, at) .. "*/" .. name] then return true end
  end
  return route.guarded[path .. name]
end

local function index(route, dir, path)
  for _, name in ipairs(route.index or {}) do
    local file = chosen(route, dir .. name)
    if file and is_guarded(route, path, name) then return nil end
    if file then return file end
  end
end

-- suffixed returns the first file that a suffix makes of a name, unless another route or a rule guards it.
local function suffixed(route, name, path)
  if name == "" or name:sub(-1) == "/" then return nil end -- the root with a suffix is outside the root
  for _, suffix in ipairs(route.suffixes or {}) do
    local file = chosen(route, name .. suffix.text)
    if file then
      for _, start in ipairs(suffix.guarded or {}) do
        if (path .. suffix.text):sub(1, #start) == start then return nil end
      end
      return file
    end
  end
end

-- requested returns the file that a path names, or nil and a status.
local function requested(route, path)
  if route.file then return configured(route, route.file) end
  local decoded = file_name(path)
  local name = below_root(decoded, route.strip_prefix or "")
  if not name then return nil, 404 end
  local kind, size, modified = system.find_exact(route.root, name)
  if kind == "file" then return {name = name, size = size, modified = modified} end
  local file = suffixed(route, name, decoded)
  if file then return file end
  if kind ~= "directory" then return nil, kind and 403 or 404 end
  if path:sub(-1) == "/" then return index(route, name, decoded), 403 end
  local elsewhere = route.fallback or route.forward
  return nil, (not elsewhere or index(route, name .. "/", decoded .. "/")) and 301 or 404
end

-- range returns the first and last byte that a request asks for: nil for the whole file, false if they do not exist.
local function range(request, size, etag, modified)
  local first, last = (request:get("range") or ""):match("^[Bb]ytes= *(%d*)%-(%d*)$")
  local condition = request:get("if-range")
  if not first or size == 0 or condition and condition ~= etag and condition ~= modified then return nil end
  first, last = tonumber(first), tonumber(last)
  if not first and not last then return nil end
  if not first then first, last = math.max(0, size - last), nil end
  last = math.min(last or size, size - 1)
  return first <= last and first, last
end

local function content_type(route, name)
  local extension = (name:match("%.([^./]+)$") or ""):lower()
  return route.types and route.types[extension] or types[extension] or route.default_type or "application/octet-stream"
end

local max_in_memory = 2 * 1024 * 1024

-- in_memory returns the response with a file, for a request that the file server would reject.
local function in_memory(handle, path, size, first, last)
  if (first and last - first + 1 or size) > max_in_memory then
    local request = handle:headers()
    if request:get("upgrade") or handle:body():length() > 0 then return {[":status"] = "400"}, "a request for this file must have no body\n" end
    local url = (request:get("x-forwarded-proto") or "https") .. "://" .. request:get(":authority") .. request:get(":path")
    return {[":status"] = "307", location = url, ["cache-control"] = "no-store"} -- the next attempt probably ends in time
  end
  local body = system.read(path, max_in_memory, first, last)
  if not body then return {[":status"] = "403"}, "forbidden\n" end
  local headers = {[":status"] = first and "206" or "200", ["accept-ranges"] = "bytes"}
  if first then headers["content-range"] = ("bytes %.0f-%.0f/%.0f"):format(first, last, size) end
  return headers, body
end

-- serve passes a request on to the file server, or returns the headers and body of the response.
local function serve(handle, route, file)
  local request = handle:headers()
  local etag, modified = ('"%x-%x"'):format(file.modified, file.size), http.date(file.modified)
  local tags, since = request:get("if-match"), http.seconds(request:get("if-unmodified-since"))
  if tags and not http.lists(tags, etag) or not tags and since and since < file.modified then return {[":status"] = "412"} end
  if http.unchanged(request, etag, modified) then return {[":status"] = "304", etag = etag, ["last-modified"] = modified} end
  local first, last = range(request, file.size, etag, modified)
  if first == false then return {[":status"] = "416", ["content-range"] = "bytes */" .. http.number(file.size)} end
  http.remember(handle, "file", {etag = etag, ["last-modified"] = modified, ["content-type"] = content_type(route, file.name)})
  -- The file server accepts only requests that end with their headers. Those of HTTP/3 can end in a later packet.
  if request:get("upgrade") or handle:body() then return in_memory(handle, route.root .. file.name, file.size, first, last) end
  request = handle:headers() -- another object after a wait
  request:remove("range")
  if first then request:add("range", "bytes=" .. http.number(first) .. "-" .. http.number(last)) end
  request:replace("x-envoy-original-path", request:get(":path")) -- for logs and traces
  request:replace(":path", "file:" .. (route.root .. file.name):gsub("[^%w/]", function(c) return ("%%%02X"):format(c:byte()) end))
end

local reasons = {[403] = "forbidden\n", [404] = "not found\n"}

local function not_allowed() return true, {[":status"] = "405", allow = "GET, HEAD"}, "method not allowed\n" end

-- request returns false for a request that goes to the service. Otherwise it returns true, with the headers and body of
-- the response unless the file server sends that.
function files.request(handle, route)
  local request = handle:headers()
  local method = request:get(":method")
  local path, query = (request:get(":path") or ""):match("^(/[^?]*)(.*)$")
  if not path then return true, {[":status"] = "400"} end
  local reads = method == "GET" or method == "HEAD"
  if route.forward and (not reads or request:get("upgrade")) then return false end
  if not reads and method ~= "POST" then return not_allowed() end
  local file, status = requested(route, path)
  local plain = route.one_spelling and (file or not route.forward) and respelled(path)
  if plain then return true, {[":status"] = "301", location = plain .. query} end
  if status == 301 then return true, {[":status"] = "301", location = path .. "/" .. query} end
  if not file and route.forward then return false end
  if not file and route.fallback then
    if route.fallback_guarded then return true, {[":status"] = "403"}, "the fallback belongs to a route with another access policy\n" end
    file, status = configured(route, route.fallback)
  end
  if not file then return true, {[":status"] = tostring(status)}, reasons[status] end
  if not reads then return not_allowed() end
  return true, serve(handle, route, file)
end

-- response adds the headers of a file.
function files.response(headers, file)
  local status = headers:get(":status")
  if status ~= "200" and status ~= "206" then return end
  for name, value in pairs(file) do headers:replace(name, value) end
end

return files
