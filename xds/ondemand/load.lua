-- Holds a request until its host is loaded. Each worker has its own copy of these variables, and gets a new one
-- whenever a virtual host changes. CatchAll defines loader and timeout.

-- Host names that the server has answered and keeps watching.
local answered = {}
-- A name that the server has not answered. Envoy never forgets a subscription, so no other name is
-- subscribed to until this one is answered.
local unanswered

local function name_of(authority)
  local name = authority:lower():gsub(":[^:%]]*$", "")
  if #name > 253 or not name:find("^[a-z0-9_:%[%]%-][a-z0-9._:%[%]%-]*$") then
    return "~"
  end
  return name
end

local function ask(handle, name)
  local headers = handle:httpCall(loader, {[":method"] = "GET", [":path"] = "/", [":authority"] = name}, "", timeout)
  if headers[":status"]:sub(1, 1) ~= "4" then -- the loader has no routes, so it answers with 404
    unanswered = unanswered or name
    return false
  end
  answered[name], unanswered = true, nil
  return true
end

function envoy_on_request(handle)
  local name = name_of(handle:headers():get(":authority") or "")
  if not answered[name] then
    local loaded = (not unanswered or ask(handle, unanswered)) and (answered[name] or ask(handle, name))
    if not loaded then
      handle:logWarn("cannot load the host " .. name .. ": no answer from the SuperCluster servers")
      handle:respond({[":status"] = "503"}, "the sidecar cannot load this host: no answer from the SuperCluster servers\n")
    end
  end
end
