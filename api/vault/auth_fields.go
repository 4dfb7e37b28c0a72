package vault

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/registry/rbac"
)

// Limits of the parameters of login methods, roles and tokens.
const (
	maxItems = 256
	// maxMetadata limits the bytes of the metadata of a token or a secret ID.
	maxMetadata = 4096
	maxSeconds  = 100 * 365 * 24 * 60 * 60
)

type (
	// lifetime is a duration, which Vault reports as a number.
	lifetime int64
	// leeway is a duration for which 0 means a default, and a negative number none.
	leeway int64
	// networks has CIDRs or addresses. If it is empty, it contains every address.
	networks []string
	// unset is a parameter that is accepted only with its empty value. The text says why.
	unset string
)

func (s lifetime) duration() time.Duration { return time.Duration(s) * time.Second }

func (l leeway) or(standard time.Duration) time.Duration {
	if l == 0 {
		return standard
	}
	return lifetime(max(l, 0)).duration()
}

func parseNetwork(text string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(text); err == nil {
		return a.Prefix(a.BitLen())
	}
	return netip.ParsePrefix(text)
}

func (n networks) contains(a netip.Addr) bool {
	return len(n) == 0 || slices.ContainsFunc(n, func(text string) bool {
		p, err := parseNetwork(text)
		return err == nil && p.Contains(a)
	})
}

// includes reports whether every network of another list lies within one of n.
func (n networks) includes(other networks) bool {
	return len(n) == 0 || !slices.ContainsFunc(other, func(text string) bool {
		inner, _ := parseNetwork(text) // it was checked when it was read
		return !slices.ContainsFunc(n, func(text string) bool {
			outer, _ := parseNetwork(text)
			return outer.Bits() <= inner.Bits() && outer.Contains(inner.Addr())
		})
	})
}

// field connects a parameter to a variable. names has the parameter, and then its older names.
type field struct {
	names string
	to    any
}

type fields []field

func (all fields) names() (names []string) {
	for _, f := range all {
		names = append(names, strings.Fields(f.names)...)
	}
	return names
}

// read sets the variables whose parameters are present.
func (all fields) read(p params) error {
	for _, f := range all {
		names := strings.Fields(f.names)
		if i := slices.IndexFunc(names, p.has); i >= 0 {
			if err := p.read(names[i], f.to); err != nil {
				return err
			}
		}
	}
	return nil
}

// show returns the variables by their parameters.
func (all fields) show() object {
	data := object{}
	for _, f := range all {
		name, _, _ := strings.Cut(f.names, " ")
		switch v := f.to.(type) {
		case unset:
		case *[]string:
			data[name] = append([]string{}, *v...)
		case *networks:
			data[name] = append([]string{}, *v...)
		default:
			data[name] = v
		}
	}
	return data
}

func (p params) read(key string, to any) (err error) {
	switch v := to.(type) {
	case *string:
		*v = scalar(p[key])
	case *bool:
		*v, err = p.boolean(key)
	case *int64:
		if *v, err = p.integer(key); err == nil && *v < 0 {
			err = fault.Field(key, "cannot be negative")
		}
	case *lifetime:
		*v, err = p.lifetime(key)
	case *leeway:
		s := lifetime(-1)
		if !strings.HasPrefix(scalar(p[key]), "-") {
			s, err = p.lifetime(key)
		}
		*v = leeway(s)
	case *[]string:
		*v, err = p.trimmed(key)
	case *networks:
		*v, err = p.trimmed(key)
		if slices.ContainsFunc(*v, func(text string) bool { _, err := parseNetwork(text); return err != nil }) {
			err = fault.Field(key, "must be a list of CIDRs or addresses")
		}
	case *map[string]string:
		*v, err = p.pairs(key)
	case *params:
		*v, err = p.embedded(key)
	case unset:
		if !slices.Contains([]string{"", "0", "0s", "false", "[]", "{}"}, strings.Join(strings.Fields(scalar(p[key])), "")) {
			err = fault.New(fault.Unsupported, "%s is not supported by SuperCluster's Vault API: %s", key, v)
		}
	}
	return err
}

func (p params) lifetime(key string) (lifetime, error) {
	d, err := p.duration(key)
	if d/time.Second > maxSeconds {
		err = fault.Field(key, "must be at most 100 years")
	}
	return lifetime(d / time.Second), err
}

// trimmed is list without empty items and the spaces around the others.
func (p params) trimmed(key string) (items []string, err error) {
	for _, item := range p.list(key) {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	if len(items) > maxItems {
		return nil, fault.Field(key, "has more than %d items", maxItems)
	}
	return items, nil
}

// embedded accepts an object, or a string that holds one.
func (p params) embedded(key string) (members params, err error) {
	if text := scalar(p[key]); text != "" && json.Unmarshal([]byte(text), &members) != nil {
		return nil, fault.Field(key, "must be a JSON object")
	}
	return members, nil
}

// pairs accepts an object of strings, a string that holds one, or a list of KEY=VALUE.
func (p params) pairs(key string) (map[string]string, error) {
	pairs := map[string]string{}
	members, err := p.embedded(key)
	for name, raw := range members {
		pairs[name] = scalar(raw)
	}
	if err != nil {
		for _, item := range p.list(key) {
			name, value, ok := strings.Cut(item, "=")
			if !ok {
				return nil, fault.Field(key, "must be a JSON object, or a list of KEY=VALUE")
			}
			pairs[name] = value
		}
	}
	return pairs, checkMetadata(key, pairs)
}

func checkMetadata(key string, pairs map[string]string) error {
	size := 0
	for name, value := range pairs {
		if size += len(name) + len(value) + 1; rbac.ContainsToken(value) {
			return fault.Field(key, "must not contain a token")
		}
	}
	if size > maxMetadata {
		return fault.Field(key, "exceeds %s", fault.Size(maxMetadata))
	}
	return nil
}

// matchesGlob reports whether a text matches a pattern in which a star stands for any text.
func matchesGlob(pattern, text string) bool {
	parts := strings.Split(pattern, "*")
	text, ok := strings.CutPrefix(text, parts[0])
	if !ok || len(parts) == 1 {
		return ok && text == ""
	}
	for _, part := range parts[1 : len(parts)-1] {
		if _, text, ok = strings.Cut(text, part); !ok {
			return false
		}
	}
	return strings.HasSuffix(text, parts[len(parts)-1])
}
