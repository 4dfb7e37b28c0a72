package cli

import (
	"bytes"
	"os"
	"regexp"
	"testing"
)

// The records in docs/traffic/README.md can be applied as they stand there.
func TestExamplesOfTraffic(t *testing.T) { checkExamples(t, "traffic/README.md") }

func TestExamplesOfAuthentication(t *testing.T) { checkExamples(t, "traffic/authentication.md") }

func checkExamples(t *testing.T, page string) {
	text, err := os.ReadFile("../../../docs/" + page)
	if err != nil {
		t.Fatal(err)
	}
	records := 0
	for _, block := range regexp.MustCompile("(?s)```yaml\n(kind: .*?)```").FindAllSubmatch(text, -1) {
		if bytes.Contains(block[1], []byte(" ...\n")) {
			continue // something is to be filled in
		}
		docs, err := parseDocuments(page, block[1])
		if err == nil {
			_, err = prepare(&client{}, docs)
		}
		if err != nil {
			t.Errorf("%v in\n%s", err, block[1])
		}
		records += len(docs)
	}
	if records < 5 {
		t.Errorf("only %d records were found", records)
	}
}
