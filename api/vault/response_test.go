package vault

import (
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"supercluster/api/status"
	"supercluster/internal/base/fault"
)

func TestFailure(t *testing.T) {
	for _, tt := range []struct {
		err         error
		status      int
		want, retry string
	}{
		{fault.New(fault.Sealed, "no key"), 503, `{"errors":["Vault is sealed"],"reason":"no key"}`, ""},
		{fault.New(fault.NotHome, "read-only"), 400, `{"errors":["read-only"]}`, ""},
		{fault.New(fault.Busy, "slow down").WithRetryAfter(time.Millisecond), 429, "slow down", "1"},
		{errors.New("cause"), 500, "internal error", ""},
	} {
		w := httptest.NewRecorder()
		failure(status.ToGRPC(tt.err)).send(w, nil)
		if w.Code != tt.status || !strings.Contains(w.Body.String(), tt.want) || w.Header().Get("Retry-After") != tt.retry {
			t.Errorf("%v: got %d %s %v", tt.err, w.Code, w.Body, w.Header())
		}
	}
}

// TestData_MutatedBodies checks that a body is either rejected without being quoted, or comes back
// as the same JSON.
func TestData_MutatedBodies(t *testing.T) {
	const seed = `{"a":"CANARY\u00e9\\\"\ud83d\udd11", "n":-123456789012345678901.50e+400, "o":{"l":[null,true,"CANARY"]}}`
	const alphabet = `{}[]":,\ud801e-` + "\xff"
	canonical := func(text []byte) string {
		var v any
		decoder := json.NewDecoder(strings.NewReader(string(text)))
		decoder.UseNumber()
		if err := decoder.Decode(&v); err != nil {
			t.Fatal(err)
		}
		out, _ := json.Marshal(v)
		return string(out)
	}
	random, accepted := rand.New(rand.NewPCG(1, 2)), 0
	for range 5000 {
		body := []byte(seed)
		for range random.IntN(3) {
			body[random.IntN(len(body))] = alphabet[random.IntN(len(alphabet))]
		}
		data, badBody := parseBody(body)
		value, badValue := valueOf(data)
		if err := errors.Join(badBody, badValue); err != nil {
			if strings.Contains(err.Error(), "ANAR") {
				t.Fatalf("the error quotes the body: %v", err)
			}
			continue
		}
		accepted++
		if out, err := json.Marshal(dataOf(value)); err != nil || canonical(out) != canonical(body) || strings.Contains(value.GetFields()["a"], "\uFFFD") {
			t.Fatalf("%s came back as %s: %v", body, out, err)
		}
	}
	if accepted < 1000 || accepted > 4000 {
		t.Errorf("%d of 5000 bodies were accepted", accepted)
	}
}
