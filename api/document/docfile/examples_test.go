package docfile

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"supercluster/api/document"
)

// yamlExample matches a YAML code block that starts with a document for apply.
var yamlExample = regexp.MustCompile("(?sm)^```yaml\n(kind: .*?)^```")

// Every document in the YAML examples of the manual passes the validation that apply runs locally.
func TestExamplesOfManual(t *testing.T) {
	manual, found := os.DirFS("../../../docs"), map[string]int{}
	err := fs.WalkDir(manual, ".", func(page string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(page) != ".md" {
			return err
		}
		text, err := fs.ReadFile(manual, page)
		found[path.Dir(page)] += checkExamples(t, page, string(text))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if found["traffic"] < 25 {
		t.Errorf("found only %d documents in docs/traffic", found["traffic"])
	}
}

// checkExamples validates the examples of a page and returns the number of documents in them.
func checkExamples(t *testing.T, page, text string) (found int) {
	t.Helper()
	for _, block := range yamlExample.FindAllStringSubmatch(text, -1) {
		if strings.Contains(block[1], " ...\n") {
			continue // it has a placeholder
		}
		docs, err := document.Parse(page, []byte(block[1]))
		if err == nil {
			_, err = Prepare(docs, document.Scope{})
		}
		if err != nil {
			t.Errorf("%v in\n%s", err, block[1])
		}
		found += len(docs)
	}
	return found
}
