package document

import (
	"strings"
	"testing"

	"supercluster/registry"
)

// preparePrinted returns the text of the error for the first document that a printed text stands for.
func preparePrinted(t *testing.T, text string) string {
	t.Helper()
	documents, err := Parse("f", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := documents[0].Expand(nil)[0].Prepare(Scope{}); err != nil {
		return err.Error()
	}
	return ""
}

func TestExpand_RejectsKeysBesideTheResource(t *testing.T) {
	for _, kind := range registry.ResourceKinds() {
		field := strings.ReplaceAll(kind, "-", "_")
		printed := "author: ada\n" + field + ": {meta: {version: 1}}\ntime: null\nmessage: why\noverridden_until: null\n"
		if got := preparePrinted(t, printed); strings.Contains(got, "beside") {
			t.Errorf("%s: %s", kind, got)
		}
		for _, key := range []string{"nonsense", "plaintext", "tenant", "namespace", "name", "route"} {
			if key == field {
				continue
			}
			if got := preparePrinted(t, printed+key+": x\n"); !strings.Contains(got, `f:6: unknown field "`+key+`" beside`) {
				t.Errorf("%s with %s: %q", kind, key, got)
			}
		}
	}
	const service = "header: {}\nservice: {name: web, meta: {}}\ndefined: false\ninstances: []\nsummaries: []\nnamespace: prod\n"
	if got := preparePrinted(t, service); !strings.Contains(got, `unknown field "namespace" beside`) {
		t.Errorf("service get: %q", got)
	}
}
