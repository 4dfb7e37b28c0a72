package flags_test

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"testing"

	"supercluster/client/flags"
)

type vectors struct {
	Cases []struct {
		Name        string
		Flag        json.RawMessage
		Evaluations []struct {
			Context         json.RawMessage
			Variant, Reason string
			Value           any
		}
	}
	Invalid []struct {
		Name string
		Flag json.RawMessage
	}
}

func readVectors(t *testing.T) (v vectors) {
	t.Helper()
	data, err := os.ReadFile("testdata/vectors.json")
	if err == nil {
		err = json.Unmarshal(data, &v)
	}
	if err != nil || len(v.Cases) == 0 || len(v.Invalid) == 0 {
		t.Fatalf("cannot read the vectors: %v", err)
	}
	return v
}

func TestVectors(t *testing.T) {
	for _, c := range readVectors(t).Cases {
		f, err := flags.Parse(c.Flag)
		if err != nil {
			t.Errorf("%s: %v", c.Name, err)
			continue
		}
		for _, want := range c.Evaluations {
			for _, useNumber := range []bool{false, true} {
				decoder := json.NewDecoder(bytes.NewReader(want.Context))
				if useNumber {
					decoder.UseNumber()
				}
				var ctx flags.Context
				if err := decoder.Decode(&ctx); err != nil {
					t.Fatal(err)
				}
				if got := f.Evaluate(ctx); got.Variant != want.Variant || got.Reason != want.Reason || !reflect.DeepEqual(got.Value, want.Value) {
					t.Errorf("%s: %s: got %+v, want %s (%s)", c.Name, want.Context, got, want.Variant, want.Reason)
				}
			}
		}
	}
}

func TestVectors_Invalid(t *testing.T) {
	for _, c := range readVectors(t).Invalid {
		if _, err := flags.Parse(c.Flag); err == nil {
			t.Errorf("%s: the definition was accepted", c.Name)
		}
	}
}
