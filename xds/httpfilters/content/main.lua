-- Static files, the cache and error pages, in one filter. The settings of a route are in its filter context, so no text of a
-- user is part of the code. Each other file of this directory is a variable with its name.

function envoy_on_request(handle)
  local context = handle:filterContext()
  local served, cached = context:get("files"), context:get("cache")
  if (handle:headers():get(":path") or ""):find("^file:") then -- set by a script of a user, and meant for the file server
    return handle:respond({[":status"] = "400"})
  end
  local limit = context:get("max_body_size") -- see bufferingLimit
  if limit and (tonumber(handle:headers():get("content-length") or "") or 0) > limit then
    return handle:respond({[":status"] = "413"}, "Payload Too Large")
  end
  if served then
    local ok, done, headers, body = pcall(files.request, handle, served)
    if not ok then -- Envoy would let the request continue
      handle:logErr("static files: " .. tostring(done))
      headers, body = {[":status"] = "500"}, "the proxy cannot serve files\n"
    end
    if headers then return handle:respond(headers, body) end
    if done then return end
  end
  if cached then
    local headers, body = cache.request(handle, cached)
    if headers then return handle:respond(headers, body) end
  end
end

function envoy_on_response(handle)
  local context, state = handle:filterContext(), http.recall(handle)
  local replaced, cached = context:get("errors"), context:get("cache")
  if errors.response(handle, replaced, state) then return end
  if state.file then return files.response(handle:headers(), state.file) end
  if cached then cache.response(handle, cached, state) end
end
