-- The file system, as far as the proxy's operator allows it. `allowed` lists the directories.
local ffi = require("ffi")
ffi.cdef [[
  typedef struct {
    uint8_t a[28]; uint16_t mode; uint8_t b[10]; uint64_t size; uint8_t c[64]; int64_t modified; uint8_t d[136];
  } file_status; // struct statx, which is the same on all architectures
  int statx(int dir, const char *path, int flags, unsigned mask, file_status *status);
  char *realpath(const char *path, char *resolved);
]]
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
