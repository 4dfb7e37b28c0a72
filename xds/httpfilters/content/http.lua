-- Dates and validators of HTTP (RFC 9110), and the state that a request leaves for its response.
local http = {}

local namespace = "supercluster.content"

function http.remember(handle, key, value) handle:streamInfo():dynamicMetadata():set(namespace, key, value) end

function http.recall(handle) return handle:streamInfo():dynamicMetadata():get(namespace) or {} end

function http.number(n) return ("%.0f"):format(n) end

function http.date(seconds) return os.date("!%a, %d %b %Y %H:%M:%S GMT", seconds) end

local months = {Jan = 1, Feb = 2, Mar = 3, Apr = 4, May = 5, Jun = 6, Jul = 7, Aug = 8, Sep = 9, Oct = 10, Nov = 11, Dec = 12}

-- seconds returns the Unix time of a date, or nil.
function http.seconds(date)
  local day, name, year, h, m, s = (date or ""):match("^%a+, (%d+) (%a+) (%d%d%d%d) (%d+):(%d+):(%d+) GMT$")
  local month, floor = months[name or ""], math.floor
  if not month then return nil end
  if month < 3 then year, month = year - 1, month + 12 end -- a leap day is then the last of its year
  local days = 365 * year + floor(year / 4) - floor(year / 100) + floor(year / 400) + floor((153 * (month - 3) + 2) / 5) + day - 719469
  return ((days * 24 + h) * 60 + m) * 60 + s
end

-- lists reports whether a header such as if-none-match names an entity tag. Compression makes tags weak, so that is ignored.
function http.lists(header, etag)
  if header == "*" then return true end
  local opaque = etag and etag:match('"[^"]*"')
  for tag in header:gmatch('"[^"]*"') do
    if tag == opaque then return true end
  end
  return false
end

-- unchanged reports whether a request is for a version that the client already has. A file that is replaced by an older
-- one has changed too, so dates must be equal.
function http.unchanged(request, etag, modified)
  local tags = request:get("if-none-match")
  if tags then return http.lists(tags, etag) end
  return modified ~= nil and request:get("if-modified-since") == modified
end

return http
