package vault

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/fault"
)

// params is a JSON object of parameters. Like Vault, it accepts numbers and booleans as strings,
// because `vault write` sends only strings. A null is the zero value.
type params map[string]json.RawMessage

// noVersion is a version number that no secret has.
const noVersion = math.MaxUint64

func (p params) has(key string) bool { return len(p[key]) > 0 }

func isNull(raw json.RawMessage) bool { return len(raw) == 0 || string(raw) == "null" }

func isTrue(text string) bool {
	b, _ := strconv.ParseBool(text)
	return b
}

// scalar returns the contents of a string, or the text of another value. It returns "" for null.
func scalar(raw json.RawMessage) (text string) {
	if isNull(raw) || json.Unmarshal(raw, &text) == nil {
		return text
	}
	return string(raw)
}

func (p params) object(key string) (members params, err error) {
	if !isNull(p[key]) && json.Unmarshal(p[key], &members) != nil {
		return nil, fault.Field(key, "must be a JSON object")
	}
	return members, nil
}

func (p params) integer(key string) (int64, error) { return parseInteger(key, scalar(p[key])) }

func parseInteger(key, text string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	n, err := strconv.ParseInt(strings.TrimSuffix(text, ".0"), 10, 64)
	if err != nil {
		return 0, fault.Field(key, "must be an integer")
	}
	return n, nil
}

func (p params) boolean(key string) (bool, error) {
	text := scalar(p[key])
	b, err := strconv.ParseBool(text)
	if err != nil && text != "" {
		return false, fault.Field(key, "must be true or false")
	}
	return b, nil
}

// duration accepts a number of seconds, a number of days such as 7d, or a duration such as 1h30m.
func (p params) duration(key string) (time.Duration, error) {
	text := scalar(p[key])
	if text == "" {
		return 0, nil
	}
	number, unit := text, time.Second
	if days, ok := strings.CutSuffix(text, "d"); ok {
		number, unit = days, 24*time.Hour
	}
	if n, err := strconv.ParseInt(number, 10, 64); err == nil && n >= 0 && n <= int64(math.MaxInt64/unit) {
		return time.Duration(n) * unit, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return 0, fault.Field(key, "must be a duration such as 90s, 1h30m or 7d")
	}
	return d, nil
}

// list accepts a list, or one string with commas between the items.
func (p params) list(key string) (items []string) {
	var raws []json.RawMessage
	if json.Unmarshal(p[key], &raws) == nil {
		for _, raw := range raws {
			items = append(items, scalar(raw))
		}
		return items
	}
	return strings.FieldsFunc(scalar(p[key]), func(r rune) bool { return r == ',' })
}

// versions returns the parameter `versions`. Vault skips numbers below 1, whereas the native API reads
// 0 as the current version.
func (p params) versions() ([]uint64, error) {
	var numbers []uint64
	for _, item := range p.list("versions") {
		n, err := parseInteger("versions", strings.TrimSpace(item))
		switch {
		case err != nil:
			return nil, fault.Field("versions", "must be a list of integers")
		case n > 0:
			numbers = append(numbers, uint64(n))
		default:
			numbers = append(numbers, noVersion)
		}
	}
	if len(numbers) == 0 {
		return nil, fault.New(fault.Invalid, "No version number provided")
	}
	return numbers, nil
}
