package vault

import (
	"encoding/base64"
	"math"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
)

// setIf sets a setting if the request has its parameter.
func setIf[T any](p params, key string, setting *T, value T) {
	if !isNull(p[key]) {
		*setting = value
	}
}

// rejectAny fails if one of some parameters has a value other than its zero value, which clients send by default.
func (p params) rejectAny(keys ...string) error {
	for _, key := range keys {
		switch scalar(p[key]) {
		case "", "false", "0", "0s", "[]", "{}":
		default:
			return unsupportedParameter(key)
		}
	}
	return nil
}

func unsupportedParameter(key string) error {
	return fault.New(fault.Unsupported, "this use of the parameter %s is not supported by SuperCluster's Vault API", key).WithHint("omit it")
}

// count accepts an integer that is not negative.
func (p params) count(key string) (int, error) {
	n, err := p.integer(key)
	if err == nil && (n < 0 || n > math.MaxInt32) {
		return 0, fault.Field(key, "must be between 0 and %d", math.MaxInt32)
	}
	return int(n), err
}

// binary accepts a string in base64.
func (p params) binary(key string) ([]byte, error) {
	data, err := base64.StdEncoding.DecodeString(scalar(p[key]))
	if err != nil || !isNull(p[key]) && p[key][0] != '"' {
		return nil, fault.Field(key, "must be a string in base64")
	}
	return data, nil
}

// texts accepts a list of strings, or one string, which can contain commas. It omits blank ones.
func (p params) texts(key string) []string {
	items := []string{scalar(p[key])}
	if p.has(key) && p[key][0] == '[' {
		items = p.list(key)
	}
	return slices.DeleteFunc(items, func(text string) bool { return strings.TrimSpace(text) == "" })
}
