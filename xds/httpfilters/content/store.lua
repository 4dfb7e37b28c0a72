-- A store of fixed size that all worker threads of an Envoy share. Envoy's own cache in memory never evicts anything.
--
-- Records are appended to a ring, so new ones overwrite the oldest. Positions only grow: a record is intact while it is at
-- most one ring behind the head. Each record starts with its whole key, so equal hashes can only evict each other.
local ffi = require("ffi")
local ring_size, buckets, ways = 64 * 1024 * 1024, 32768, 4
ffi.cdef [[
  typedef struct { double at; uint32_t size; int32_t hash; } store_slot;
  typedef struct { uint64_t mutex[16]; double head; store_slot slots[32768 * 4]; char ring[64 * 1024 * 1024]; } store;
  void *calloc(size_t count, size_t size);
  void free(void *memory);
  char *getenv(const char *name);
  int setenv(const char *name, const char *value, int overwrite);
  int getpid(void);
  int pthread_mutex_lock(void *mutex);
  int pthread_mutex_unlock(void *mutex);
]]
local C, band, bxor, lshift, rshift, tobit = ffi.C, bit.band, bit.bxor, bit.lshift, bit.rshift, bit.tobit
local shared

-- attach returns the memory, which the first use allocates. Each thread and listener has a Lua state of its own, so they
-- find the address in the environment of the process. Of several threads that set it, the first wins.
local function attach()
  local name = "SUPERCLUSTER_CACHE_1_" .. C.getpid() -- the number is the version of the layout
  local own
  if C.getenv(name) == nil then
    own = C.calloc(1, ffi.sizeof("store")) -- zeros are an unlocked mutex and empty slots
    assert(own ~= nil, "out of memory")
    C.setenv(name, ("%.0f"):format(tonumber(ffi.cast("uintptr_t", own))), 0)
  end
  local address = C.getenv(name)
  assert(address ~= nil, "out of memory")
  local memory = ffi.cast("store *", ffi.cast("uintptr_t", tonumber(ffi.string(address))))
  if own and own ~= memory then C.free(own) end
  return memory
end

local function hash_of(key)
  local h = 0
  for i = 1, #key do
    h = tobit(h + key:byte(i))
    h = tobit(h + lshift(h, 10))
    h = bxor(h, rshift(h, 6))
  end
  h = tobit(h + lshift(h, 3))
  h = bxor(h, rshift(h, 11))
  return tobit(h + lshift(h, 15))
end

-- slot_of returns the slot with a hash, or else the oldest one of its bucket.
local function slot_of(hash)
  local first, oldest = band(hash, buckets - 1) * ways, nil
  for n = first, first + ways - 1 do
    local slot = shared.slots[n]
    if slot.hash == hash then return slot end
    if not oldest or slot.at + slot.size < oldest.at + oldest.size then oldest = slot end
  end
  return oldest
end

local function read(hash, key)
  local slot = slot_of(hash)
  if slot.hash ~= hash or slot.size < #key or shared.head - slot.at > ring_size then return nil end
  local record = shared.ring + slot.at % ring_size
  return ffi.string(record, #key) == key and ffi.string(record + #key, slot.size - #key) or nil
end

local function write(hash, record)
  local left = ring_size - shared.head % ring_size
  if #record > left then shared.head = shared.head + left end
  ffi.copy(shared.ring + shared.head % ring_size, record, #record)
  local slot = slot_of(hash)
  slot.at, slot.size, slot.hash = shared.head, #record, hash
  shared.head = shared.head + #record
end

local function locked(action, hash, text)
  shared = shared or attach()
  assert(C.pthread_mutex_lock(shared.mutex) == 0, "the cache requires Linux")
  local ok, result = pcall(action, hash, text)
  C.pthread_mutex_unlock(shared.mutex)
  if not ok then error(result, 0) end
  return result
end

local store = {}

-- get returns the value of a key, or nil. Keys contain no zero byte.
function store.get(key) return locked(read, hash_of(key), key .. "\0") end

function store.put(key, value)
  assert(#key + #value < ring_size)
  locked(write, hash_of(key), key .. "\0" .. value)
end

return store
