package secrets

import (
	"io"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

// Every value can be written as an argument by following the documented escape rule.
func TestParseField_Escapes(t *testing.T) {
	special := regexp.MustCompile(`(?s)^\\*(@.*|-)$`)
	random, escaped := rand.New(rand.NewPCG(41, 1)), 0
	for range 5000 {
		value := ""
		for range random.IntN(5) {
			value += []string{`\`, "@", "-", "=", "a", "\n", " "}[random.IntN(7)]
		}
		arg := "f=" + value
		if special.MatchString(value) {
			arg = `f=\` + value
			escaped++
		}
		if f := parseField(1, arg); f.name != "f" || f.origin != fromArgument || f.text != value {
			t.Fatalf("%q is parsed as %+v, want the value %q", arg, f, value)
		}
	}
	if escaped < 100 {
		t.Errorf("only %d values needed an escape", escaped)
	}
}

type endless struct{ read int }

func (e *endless) Read(p []byte) (int, error) {
	e.read += len(p)
	return len(p), nil
}

func TestReadFields_StopsAtTheLimit(t *testing.T) {
	in := &endless{}
	_, err := readFields(t.Context(), &cli.App{In: in, Err: io.Discard}, []field{parseField(1, "a=-")})
	if !fault.Is(err, fault.TooLarge) || in.read > secretspec.MaxFieldBytes+1 {
		t.Errorf("read %d bytes, error %v", in.read, err)
	}
	large := strings.Repeat("x", secretspec.MaxFieldBytes)
	fields := []field{parseField(1, "a="+large), parseField(2, "b="+large), parseField(3, "c=-")}
	in.read = 0
	if _, err := readFields(t.Context(), &cli.App{In: in, Err: io.Discard}, fields); !fault.Is(err, fault.TooLarge) || in.read > 0 {
		t.Errorf("read %d bytes after the total was exceeded, error %v", in.read, err)
	}
}
