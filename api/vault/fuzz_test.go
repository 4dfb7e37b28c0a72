package vault

import (
	"cmp"
	"encoding/json"
	"errors"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
)

// A body is accepted if it is an object, null or empty. An error never quotes it, and numbers keep their exact values.
func FuzzParams(f *testing.F) {
	f.Add(`{"cas": 3.0, "ttl": "106751d", "over": "106752d", "a": "1h30m", "b": true, "c": null, "data": {"d": 1}}`)
	f.Add(`{"a": [1, "2", 0, -1], "b": "1, 2,,3", "c": 9223372036854775807, "d": 9223372036, "e": "-1s"}`)
	f.Add(syntax.Mark + " null")
	f.Add(`{"password": secret}`)
	fixed := regexp.MustCompile(`^failed to parse JSON input: (syntax error at byte \d+|the body [a-z ]+(UTF-\d+)?)$`)
	f.Fuzz(func(t *testing.T, body string) {
		p, err := parseBody([]byte(body))
		text := strings.TrimPrefix(body, syntax.Mark)
		value := strings.TrimSpace(text)
		valid := value == "" || utf8.ValidString(text) && json.Valid([]byte(text)) && (value[0] == '{' || value == "null")
		problem, _ := errors.AsType[*fault.Error](err)
		if valid != (err == nil) || err != nil && (p != nil || !fault.Is(err, fault.Invalid) || problem.Err != nil || !fixed.MatchString(problem.Message)) {
			t.Fatalf("got %q, %v; valid: %v", p, err, valid)
		}
		for _, raw := range p {
			checkNumbers(t, raw)
		}
	})
}

func checkNumbers(t *testing.T, raw json.RawMessage) {
	const key = "versions"
	p, text := params{key: raw}, cmp.Or(scalar(raw), "0")
	exact, ok := new(big.Int).SetString(strings.TrimSuffix(text, ".0"), 10)
	if n, err := p.integer(key); (ok && exact.IsInt64()) != (err == nil) || err == nil && n != exact.Int64() {
		t.Errorf("%s is the integer %d, %v", raw, n, err)
	}
	d, err := p.duration(key)
	for suffix, unit := range map[string]time.Duration{"": time.Second, "d": 24 * time.Hour} {
		number, found := strings.CutSuffix(text, suffix)
		if exact, ok := new(big.Int).SetString(number, 10); ok && found {
			exact.Mul(exact, big.NewInt(int64(unit)))
			if fits := exact.IsInt64() && exact.Sign() >= 0; fits != (err == nil) || fits && int64(d) != exact.Int64() {
				t.Errorf("%s is the duration %v, %v", raw, d, err)
			}
		}
	}
	written := params{key: json.RawMessage(strconv.Quote(d.String()))}
	if again, err := written.duration(key); d < 0 || err != nil || again != d {
		t.Errorf("%s is the duration %v, which is read back as %v, %v", raw, d, again, err)
	}
	// The native API would read 0 as the current version.
	if all, err := p.versions(); err == nil && (len(all) == 0 || len(all) != len(p.list(key)) || slices.Contains(all, 0)) {
		t.Errorf("%s names the versions %v", raw, all)
	}
}
