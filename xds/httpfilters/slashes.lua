-- Normalizes the slashes of a path, and later restores them. slashes.go explains the steps.

local namespace, marker = "supercluster.request", "x-supercluster-scratch-slashes"

-- normalized returns a path with single slashes and without dot segments, and whether it had any.
local function normalized(path)
  local kept, dots, last = {}, false, nil
  for segment in path:gsub("%%2[fF]", "/"):gmatch("/([^/]*)") do
    if segment == "." or segment == ".." then
      if segment == ".." then kept[#kept] = nil end
      dots, segment = true, ""
    elseif segment ~= "" then
      kept[#kept + 1] = segment
    end
    last = segment
  end
  if last == "" then kept[#kept + 1] = "" end
  return "/" .. table.concat(kept, "/"), dots
end

-- normalize returns the headers of a response if the request must not continue.
local function normalize(handle)
  local headers, info = handle:headers(), handle:streamInfo()
  local sent, guess = headers:get(":path"), info:routeName()
  local path, query = sent:match("^([^?]*)(.*)$")
  if path:gsub("%%%x%x", ""):find("%", 1, true) then return {[":status"] = "400"} end
  local plain, dots = normalized(path)
  headers:remove(marker)
  headers:replace(":path", plain .. query)
  handle:clearRouteCache()
  handle:metadata() -- makes Envoy match the routes again
  if info:routeName() ~= guess then
    return dots and {[":status"] = "403"} or {[":status"] = "307", location = plain .. query}
  end
  if dots then return end -- a backend may not resolve them, and serve a path that no policy has checked
  headers:replace("x-envoy-original-path", sent) -- for logs, and for the key of the cache
  info:dynamicMetadata():set(namespace, "sent", sent)
  info:dynamicMetadata():set(namespace, "normalized", plain .. query)
end

local function restore(handle)
  local headers, kept = handle:headers(), handle:streamInfo():dynamicMetadata():get(namespace)
  if kept and kept.normalized == headers:get(":path") then headers:replace(":path", kept.sent) end
end

function envoy_on_request(handle)
  local ok, response = pcall(restores and restore or normalize, handle)
  if not ok then -- Envoy would let the request continue
    handle:logErr("slashes: " .. tostring(response))
    response = {[":status"] = "500"}
  end
  if response then handle:respond(response) end
end
