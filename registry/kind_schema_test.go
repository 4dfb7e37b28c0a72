package registry_test

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/format"
	"supercluster/test/testutil/testio"
)

func TestSchema_Refused(t *testing.T) {
	web := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the server asks an address that a schema names") }))
	defer web.Close()
	file := filepath.Join(t.TempDir(), "a.json")
	testio.WriteFile(t, file, "true")
	for document, want := range map[string]string{
		`{"type": "objekt"}`:                 "/type",
		`{"$ref": "` + web.URL + `/a.json"}`: "a $ref must point inside the document",
		`{"$ref": "file://` + file + `"}`:    "a $ref must point inside the document",
		`{"$ref": "other.json"}`:             "a $ref must point inside the document",
		`{"$ref": "#/$defs/none"}`:           "none",
		`{"pattern": "("}`:                   "pattern",
		`{"type": `:                          "line 1: did not find",
		"a: &a [x, x, x, x, x, x, x, x]\nb: &b [*a, *a, *a, *a, *a, *a, *a, *a]\nc: &c [*b, *b, *b, *b, *b, *b, *b, *b]\nd: &d [*c, *c, *c, *c, *c, *c, *c, *c]\ne: &e [*d, *d, *d, *d, *d, *d, *d, *d]\nf: [*e, *e, *e, *e, *e, *e, *e, *e]\n": "aliases",
		strings.Repeat(" ", format.MaxSchema+1): "a schema must not exceed 64 KiB",
	} {
		err := registry.CheckWrite(&pb.Schema{Name: "a", Document: document})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: %v, want %q", document, err, want)
		}
	}
}
