-- The steps of transforms that no filter of Envoy has: changes of JSON bodies, and scripts of users. All routes share this code. What a
-- route asks for is in its filter context, so no text of a user is ever a part of the code, and no script can make Envoy refuse a route.
local byte, find, sub, concat = string.byte, string.find, string.sub, table.concat
local depth_limit = 500

-- Bodies are changed as text: what is not named keeps its bytes, such as the digits of numbers. Positions are those of bytes, from 1.
-- The loops look at single bytes, since LuaJIT compiles that, and patterns not.

local function bad(what, at) error({text = what .. " at byte " .. at}) end

local function space(s, at)
  local c = byte(s, at)
  while c == 32 or c == 10 or c == 13 or c == 9 do
    at = at + 1
    c = byte(s, at)
  end
  return at
end

local escapes = {[34] = '"', [92] = "\\", [47] = "/", [98] = "\b", [102] = "\f", [110] = "\n", [114] = "\r", [116] = "\t"}

-- after_string returns the position after the string that begins at i.
local function after_string(s, i)
  local at = i + 1
  while true do
    local c = byte(s, at)
    if c == 34 then return at + 1 end
    if not c or c < 32 then bad("a string does not end", i) end
    if c ~= 92 then
      at = at + 1
    elseif escapes[byte(s, at + 1)] then
      at = at + 2
    elseif find(s, "^u%x%x%x%x", at + 1) then
      at = at + 6
    else
      bad("an escape is unknown", at)
    end
  end
end

-- after_key returns the positions after the name that begins at i, and of its value.
local function after_key(s, i)
  if byte(s, i) ~= 34 then bad("a name is missing", i) end
  local key_end = after_string(s, i)
  local colon = space(s, key_end)
  if byte(s, colon) ~= 58 then bad("a colon is missing", colon) end
  return key_end, space(s, colon + 1)
end

local function after_digits(s, at, i)
  local c, first = byte(s, at), at
  while c and c >= 48 and c <= 57 do
    at = at + 1
    c = byte(s, at)
  end
  if at == first then bad("there is no value", i) end
  return at, c
end

local words = {[102] = "false", [110] = "null", [116] = "true"}

-- after_scalar returns the position after the number or word at i.
local function after_scalar(s, i)
  local c = byte(s, i)
  local word = words[c]
  if word then
    if sub(s, i, i + #word - 1) ~= word then bad("there is no value", i) end
    return i + #word
  end
  local first = c == 45 and i + 1 or i
  local at, c = after_digits(s, first, i)
  if at > first + 1 and byte(s, first) == 48 then bad("there is no value", i) end
  if c == 46 then at, c = after_digits(s, at + 1, i) end
  if c == 69 or c == 101 then
    c = byte(s, at + 1)
    at = after_digits(s, (c == 43 or c == 45) and at + 2 or at + 1, i)
  end
  return at
end

-- after returns the position after the value at i.
local function after(s, i)
  local closes, depth, at = {}, 0, i -- the bytes that end what is open
  while true do
    local c, opened = byte(s, at), false
    if c == 34 then
      at = after_string(s, at)
    elseif c == 123 or c == 91 then
      at = space(s, at + 1)
      if byte(s, at) == c + 2 then
        at = at + 1
      else
        if depth == depth_limit then bad("it is too deep", i) end
        depth, opened = depth + 1, true
        closes[depth] = c + 2
      end
    else
      at = after_scalar(s, at)
    end
    while not opened do
      if depth == 0 then return at end
      at = space(s, at)
      c = byte(s, at)
      if c == 44 then
        at, opened = space(s, at + 1), true
      elseif c == closes[depth] then
        at, depth = at + 1, depth - 1
      else
        bad("a comma is missing", at)
      end
    end
    if closes[depth] == 125 then
      local _, value = after_key(s, at)
      at = value
    end
  end
end

-- follow returns the position of the next member or element after a value, or nil, and that of the comma or bracket between them.
local function follow(s, at, close)
  at = space(s, at)
  local c = byte(s, at)
  if c == close then return nil, at end
  if c ~= 44 then bad("a comma is missing", at) end
  return space(s, at + 1), at
end

local function utf8(code)
  local char, floor = string.char, math.floor
  if code < 128 then return char(code) end
  if code < 2048 then return char(192 + floor(code / 64), 128 + code % 64) end
  if code < 65536 then return char(224 + floor(code / 4096), 128 + floor(code / 64) % 64, 128 + code % 64) end
  return char(240 + floor(code / 262144), 128 + floor(code / 4096) % 64, 128 + floor(code / 64) % 64, 128 + code % 64)
end

-- name returns what the string between two positions says.
local function name(s, first, behind)
  local text, out, at = sub(s, first + 1, behind - 2), {}, 1
  if not find(text, "\\", 1, true) then return text end
  while true do
    local slash = find(text, "\\", at, true)
    if not slash then return concat(out) .. sub(text, at) end
    out[#out + 1] = sub(text, at, slash - 1)
    local c = escapes[byte(text, slash + 1)]
    at = slash + 2
    if not c then
      local code = tonumber(sub(text, at, at + 3), 16)
      at = at + 4
      if code >= 55296 and code < 56320 and find(text, "^\\u[dD][c-fC-F]", at) then -- two halves of one character
        code = 65536 + (code - 55296) * 1024 + tonumber(sub(text, at + 2, at + 5), 16) - 56320
        at = at + 6
      end
      c = utf8(code)
    end
    out[#out + 1] = c
  end
end

-- edit drops and renames fields. A plan has the fields that matter by their names: {drop = true}, {to = "new", json = '"new"'}, {fields = ...}.
local function edit(s, plan)
  local out, done = {}, 1 -- what of s is in out
  local function emit(to) out[#out + 1] = sub(s, done, to) end
  local walk

  -- renamed returns the names that fields of the object get, whose first name is at `at`. Others of these names go.
  local function renamed(at, fields)
    local names = {}
    while at do
      local key_end, value = after_key(s, at)
      local f = fields[name(s, at, key_end)]
      if f and f.to and not f.drop then names[f.to] = true end
      at = follow(s, after(s, value), 125)
    end
    return names
  end

  local function object(i, f, depth)
    local at = space(s, i + 1)
    if byte(s, at) == 125 then return at + 1 end
    local taken = f.renames and renamed(at, f.fields) or {}
    local kept_end, kept, dropping, between = i, false, false, nil
    while at do
      local key_end, value = after_key(s, at)
      local key, behind = name(s, at, key_end), nil
      local inner = f.fields[key]
      if inner and inner.drop or taken[key] and not (inner and inner.to) then
        if not dropping then emit(kept_end) end
        dropping, behind = true, after(s, value)
      else
        if dropping then done, dropping = kept and between or at, false end
        if inner and inner.to then
          emit(at - 1)
          out[#out + 1], done = inner.json, key_end
        end
        behind = walk(value, inner, depth)
        kept_end, kept = behind - 1, true
      end
      at, between = follow(s, behind, 125)
    end
    if dropping then done = between end
    return between + 1
  end

  walk = function(i, f, depth)
    local c = byte(s, i)
    if not f or not f.fields or c ~= 123 and c ~= 91 then return after(s, i) end
    if depth == depth_limit then bad("it is too deep", i) end
    if c == 123 then return object(i, f, depth + 1) end
    local at, close = space(s, i + 1), nil
    if byte(s, at) == 93 then return at + 1 end
    while at do at, close = follow(s, walk(at, f, depth + 1), 93) end
    return close + 1
  end

  local behind = space(s, walk(space(s, 1), plan, 0))
  if behind <= #s then bad("something follows", behind) end
  if #out == 0 then return s end
  emit(#s)
  return concat(out)
end

-- pick makes an object of some fields. A plan is as above, with {picks = {numbers of new names}, below = {the same, of all fields within}};
-- names are the new names as JSON.
local function pick(s, plan, names)
  local found
  local function walk(i, f, list, depth)
    local c, behind = byte(s, i), nil
    if not f or not f.fields or c ~= 123 and c ~= 91 then
      behind = after(s, i)
    else
      if depth == depth_limit then bad("it is too deep", i) end
      local at, close = space(s, i + 1), c + 2
      if c == 91 then
        for _, n in ipairs(f.below) do found[n] = type(found[n]) == "table" and found[n] or {} end
        list = true
      end
      if byte(s, at) == close then at, behind = nil, at end
      while at do
        if c == 123 then
          local key_end, value = after_key(s, at)
          at, behind = follow(s, walk(value, f.fields[name(s, at, key_end)], list, depth + 1), close)
        else
          at, behind = follow(s, walk(at, {fields = f.fields, below = f.below}, true, depth + 1), close)
        end
      end
      behind = behind + 1
    end
    for _, n in ipairs(f and f.picks or {}) do
      local value = sub(s, i, behind - 1)
      if type(found[n]) == "table" then table.insert(found[n], value) else found[n] = value end
    end
    return behind
  end

  local function one(i)
    found = {}
    local behind, out = walk(i, plan, false, 0), {}
    for n, json in ipairs(names) do
      local value = found[n]
      if type(value) == "table" then value = "[" .. concat(value, ",") .. "]" end
      if value then out[#out + 1] = json .. ":" .. value end
    end
    return "{" .. concat(out, ",") .. "}", behind
  end

  local at, all, behind = space(s, 1), {}, nil
  if byte(s, at) ~= 91 then
    all, behind = one(at)
  else
    at = space(s, at + 1)
    if byte(s, at) == 93 then at, behind = nil, at end
    while at do
      all[#all + 1], behind = one(at)
      at, behind = follow(s, behind, 93)
    end
    all, behind = "[" .. concat(all, ",") .. "]", behind + 1
  end
  behind = space(s, behind)
  if behind <= #s then bad("something follows", behind) end
  return all
end

local function changed(s, change)
  if change.edit then s = edit(s, change.edit) end
  if change.pick then s = pick(s, change.pick, change.names) end
  return s
end

local function is_json(headers)
  local kind = (headers:get("content-type") or ""):lower():match("^%s*([^%s;,]*)")
  return kind == "application/json" or kind == "text/json" or find(kind, "%+json$") and not find(kind, "^application/grpc")
end

-- replace_body must not keep the headers of a message: they are another object after a wait for the body.
local function replace_body(handle, text)
  local length = handle:body(true):setBytes(text)
  local headers = handle:headers()
  headers:replace("content-length", tostring(length))
  for _, digest in ipairs({"content-md5", "digest", "content-digest", "repr-digest"}) do headers:remove(digest) end
end

-- refuse answers with an error in place of the request or response.
local function refuse(handle, request, status, text)
  text = text .. "\n"
  if request then handle:respond({[":status"] = status, ["content-type"] = "text/plain"}, text) end
  replace_body(handle, text)
  local headers = handle:headers()
  headers:replace(":status", status)
  headers:replace("content-type", "text/plain")
  headers:remove("content-encoding")
end

-- change_body changes a JSON body. One that cannot be changed is refused, since it may hold what must not pass.
local function change_body(handle, change, request)
  if not is_json(handle:headers()) then return end
  local body = handle:body()
  if not body or body:length() == 0 then
    if handle:headers():get("content-length") ~= "0" then handle:headers():remove("content-length") end -- of an answer to HEAD
    return
  end
  if (handle:headers():get("content-encoding") or "identity"):lower() ~= "identity" then
    return refuse(handle, request, request and "415" or "502", "the body is compressed, and cannot be changed")
  end
  debug.sethook() -- ticks of a script that waits would make this slow
  local ok, text = pcall(changed, body:getBytes(0, body:length()), change)
  if ok then return replace_body(handle, text) end
  refuse(handle, request, request and "400" or "502", "the body is no JSON: " .. (type(text) == "table" and text.text or tostring(text)))
end

-- Scripts of users see neither files nor processes, nor each other, and do not run without end.

local function only(from, names)
  local some = {}
  for n in names:gmatch("%w+") do some[n] = from[n] end
  return some
end

local function environment()
  local env = only(_G, "assert error ipairs next pairs pcall rawequal rawget rawset select setmetatable tonumber tostring type unpack xpcall")
  env.string = only(string, "byte char find format gmatch gsub len lower match rep reverse sub upper")
  env.table = only(table, "concat insert maxn remove sort")
  env.math, env.bit, env.os = only(math, "abs ceil floor fmod huge log max min modf pi pow random sqrt"), bit and only(bit, "arshift band bnot bor bswap bxor lshift rol ror rshift tobit tohex"), only(os, "clock date time")
  env._G = env
  return env
end

local entries, seen, ticks = 0, 0, 0

-- tick is called after each million steps of a script. A thread that has begun nothing else for 20 times hangs.
local function tick()
  if seen ~= entries then seen, ticks = entries, 0 end
  ticks = ticks + 1
  if ticks <= 20 then return end
  if debug.getinfo(2, "S").source ~= "=lua" then return debug.sethook() end -- the script has ended
  debug.sethook(tick, "", 1) -- each further step fails, or it could catch the error and go on
  error("it takes too long", 0)
end

-- run calls a function of a user. One that waits for a body goes on without ticks if something else ended them.
local function run(f, ...)
  debug.sethook(tick, "", 1000000)
  local ok, failed = pcall(f, ...)
  debug.sethook()
  return not ok and tostring(failed) or nil
end

-- guard keeps scripts from calling the servers that configure this Envoy, whose cluster every bootstrap has.
local guarded = false
local function guard(handle)
  local methods = getmetatable(handle)
  local call = methods.httpCall
  methods.httpCall = function(self, cluster, ...)
    if cluster == "supercluster" then error("the cluster supercluster is not for scripts") end
    return call(self, cluster, ...)
  end
  guarded = true
end

local scripts, count = {}, 0

-- script returns what a script defines, and what is wrong with it.
local function script(text)
  local known = scripts[text]
  if not known then
    known = {env = environment()}
    local define, err = load(text, "=lua", "t", known.env)
    if define then
      jit.off(define, true) -- compiled loops do not tick
      err = run(define)
    end
    known.err = err
    if count == 1000 then scripts, count = {}, 0 end -- those of changed policies
    scripts[text], count = known, count + 1
  end
  return known.env, known.err
end

local function run_script(handle, text, on, request)
  if not guarded then guard(handle) end
  local env, err = script(text)
  if not err then
    if not env[on] then return end
    err = run(env[on], handle)
    if not err then return end
  end
  handle:logErr("a transform's lua: " .. err)
  refuse(handle, request, "500", "a script of the proxy failed")
end

function envoy_on_request(handle)
  entries = entries + 1
  local context, headers = handle:filterContext(), handle:headers()
  if context:get("response") then
    for _, name in ipairs({"accept-encoding", "range", "if-range"}) do headers:remove(name) end -- the whole body, as text
  end
  local change, lua = context:get("request"), context:get("lua")
  if change then change_body(handle, change, true) end
  if lua then run_script(handle, lua, "envoy_on_request", true) end
end

function envoy_on_response(handle)
  entries = entries + 1
  local context = handle:filterContext()
  local change, lua = context:get("response"), context:get("lua") or context:get("response_lua")
  if lua then run_script(handle, lua, "envoy_on_response", false) end
  if change then change_body(handle, change, false) end
end
