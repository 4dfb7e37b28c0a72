-- The edits that no filter of Envoy makes: replacements in header values, and changes to the query. The settings of a route are in its
-- filter context. Values of templates and of regular expressions arrive in scratch headers, which this script removes.
local namespace = "supercluster.request"
local max_text = 16 * 1024 -- of a replacement, which is copied into each value of its header

local function take(headers, name)
  local value = headers:get(name)
  headers:remove(name)
  return value or ""
end

local function values_of(headers, name)
  local all = {}
  for n = 1, headers:getNumValues(name) do all[n] = headers:getAtIndex(name, n - 1) end
  return all
end

-- replaced returns a value after the first rule for its header that matches.
local function replaced(value, name, rules, texts)
  for _, rule in ipairs(rules) do
    local at = rule.name == name and value:find(rule.find, 1, true)
    if at == 1 or at and rule.anywhere then
      return value:sub(1, at - 1) .. (texts[rule.with] or "") .. value:sub(at + #rule.find)
    end
  end
  return value
end

local function replace(headers, all, response, texts)
  local rules, done = {}, {}
  for _, rule in ipairs(all) do
    if rule.response == response then rules[#rules + 1] = rule end
  end
  for _, rule in ipairs(rules) do
    if not done[rule.name] then
      done[rule.name] = true
      local values = values_of(headers, rule.name)
      headers:remove(rule.name)
      for _, value in ipairs(values) do headers:add(rule.name, replaced(value, rule.name, rules, texts)) end
    end
    if rule.add then
      for _, value in ipairs(values_of(headers, rule.add)) do headers:add(rule.name, value) end
      headers:remove(rule.add)
    end
  end
end

-- substituted applies a substitution that has a query. found is the text before the match, the match and its groups, each followed
-- by a space. Text that moves from the path into the query cannot start another parameter, or turn into a space.
local function substituted(path, found, substitution)
  local parts = {}
  for part in found:gmatch("([^ ]*) ") do parts[#parts + 1] = part end
  if #parts < 2 then return path, "" end
  local function in_query(text) return (text:gsub("[&+]", {["&"] = "%26", ["+"] = "%2B"})) end
  local function expand(text, escape)
    return (text:gsub("\\(.)", function(c) return c == "\\" and c or escape(parts[tonumber(c) + 2] or "") end))
  end
  local to, query = substitution:match("^([^?]*)%?(.*)$")
  return parts[1] .. expand(to, tostring), expand(query, in_query) .. in_query(path:sub(#parts[1] + #parts[2] + 1))
end

local function change_query(handle, headers, context)
  local uri = headers:get(":path")
  local path, query = uri:match("^([^?]*)%??(.*)$")
  local added = ""
  if context:get("substitution") then
    path, added = substituted(path, take(headers, context:get("found")):sub(2, -2), context:get("substitution"))
  end
  if context:get("drop_query") then query = "" end
  if context:get("append_query") then added, query = query, added end
  query = added .. (added ~= "" and query ~= "" and "&" or "") .. query
  handle:streamInfo():dynamicMetadata():set(namespace, "uri", uri)
  headers:replace("x-envoy-original-path", uri)
  headers:replace(":path", query == "" and path or path .. "?" .. query)
end

local function edit_request(handle)
  local headers, context = handle:headers(), handle:filterContext()
  local scheme, rules = context:get("scheme"), context:get("replace")
  if scheme and (headers:get("x-forwarded-proto") or ""):lower() ~= scheme then
    headers:replace(":authority", (headers:get(":authority"):gsub(":%d*$", "")))
  end
  if context:get("substitution") or context:get("drop_query") then change_query(handle, headers, context) end
  for _, name in ipairs(context:get("originals") or {}) do
    handle:streamInfo():dynamicMetadata():set(namespace, "header " .. name, take(headers, "x-supercluster-scratch-original-" .. name))
  end
  if not rules then return end
  local texts = {}
  for _, rule in ipairs(rules) do texts[rule.with] = take(headers, rule.with):sub(1, max_text) end
  handle:streamInfo():dynamicMetadata():set(namespace, "texts", texts)
  replace(headers, rules, false, texts)
end

function envoy_on_request(handle)
  edit_request(handle)
  if not handle:filterContext():get("drop_body") then return end
  handle:headers():replace("content-length", "0")
  for chunk in handle:bodyChunks() do chunk:setBytes("") end
end

function envoy_on_response(handle)
  local rules = handle:filterContext():get("replace")
  local kept = rules and handle:streamInfo():dynamicMetadata():get(namespace)
  if kept and kept.texts then replace(handle:headers(), rules, true, kept.texts) end
end
