-- The file system, as far as the proxy's operator allows it. `allowed` lists the directories.
local ffi = require("ffi")
ffi.cdef [[
  typedef struct {
    uint8_t a[28]; uint16_t mode; uint8_t b[10]; uint64_t size; uint8_t c[64]; int64_t modified; uint8_t d[136];
  } file_status; // struct statx, which is the same on all architectures
  int statx(int dir, const char *path, int flags, unsigned mask, file_status *status);
  char *realpath(const char *path, char *resolved);
  typedef struct { uint8_t a[19]; char name[256]; } directory_entry; // struct dirent on 64-bit systems
  void *opendir(const char *path);
  directory_entry *readdir(void *dir);
  int closedir(void *dir);
]]
local ENOENT = 2
local AT_FDCWD, STATX_BASIC_STATS, EACCES, S_IFMT, S_IFREG, S_IFDIR = -100, 0x7ff, 13, 0xf000, 0x8000, 0x4000
local resolved, status = ffi.new("char[4097]"), ffi.new("file_status")

local function real(path)
  return ffi.C.realpath(path, resolved) ~= nil and ffi.string(resolved) or nil
end

local function below(path, dir)
  return dir == "/" or path == dir or dir ~= nil and path:sub(1, #dir + 1) == dir .. "/"
end

local function is_allowed(path)
  for _, dir in ipairs(allowed) do
    if below(path, dir) or below(path, real(dir)) then return true end
  end
  return false
end

local system = {}

-- find returns "file" with a size and a modification time, "directory", "denied" or nil. Devices, pipes and
-- symbolic links that leave the allowed directories are denied.
function system.find(path)
  local target = real(path)
  if not target then return ffi.errno() == EACCES and "denied" or nil end
  if not is_allowed(target) then return "denied" end
  if ffi.C.statx(AT_FDCWD, target, 0, STATX_BASIC_STATS, status) ~= 0 then return nil end
  local kind = bit.band(status.mode, S_IFMT)
  if kind == S_IFREG then return "file", tonumber(status.size), tonumber(status.modified) end
  return kind == S_IFDIR and "directory" or "denied"
end

-- has_entry reports whether a directory has an entry with exactly this name.
local function has_entry(path, name)
  local dir = ffi.C.opendir(path)
  if dir == nil then return false end
  local entry
  repeat entry = ffi.C.readdir(dir) until entry == nil or ffi.string(entry.name) == name
  ffi.C.closedir(dir)
  return entry ~= nil
end

local function other_case(letter) return string.char(bit.bxor(letter:byte(), 32)) end

-- find_exact is find for a name that a client has chosen. Routes match exact spellings, so the file counts as missing if
-- the file system stores it under another one. Only the directories that may ignore case are listed. A segment without
-- ASCII letters cannot show that, so its directory is taken to behave like the one below it.
function system.find_exact(root, name)
  local kind, size, modified = system.find(root .. name)
  if kind ~= "file" and kind ~= "directory" then return kind end
  local inexact = kind == "file" and name:find("[\128-\255]")
  local parent, segment = name:match("^(.*/)([^/]+)")
  while segment do
    local other = segment:gsub("[A-Za-z]", other_case, 1)
    if other ~= segment then inexact = ffi.C.statx(AT_FDCWD, root .. parent .. other, 0, 0, status) == 0 or ffi.errno() ~= ENOENT end
    if inexact and not has_entry(root .. parent, segment) then return nil end
    parent, segment = parent:match("^(.*/)([^/]+)")
  end
  return kind, size, modified
end

-- read returns the content of a file, or its bytes from first to last; or nil and the reason.
function system.read(path, limit, first, last)
  local kind, size = system.find(path)
  if kind ~= "file" then return nil, "is not a file in a directory that --allow-path names" end
  if first then size = last - first + 1 end
  if size > limit then return nil, "is larger than " .. limit .. " bytes" end
  local file = io.open(path, "rb")
  if not file then return nil, "cannot be opened" end
  file:seek("set", first or 0)
  local text = file:read(size) or ""
  file:close()
  return text
end

return system
