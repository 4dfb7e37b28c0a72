package main

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testio"
)

func TestKindReference_EveryKindHasAPage(t *testing.T) {
	for _, kind := range registry.DocumentKinds(record.Kind.Name) {
		example, err := os.ReadFile(filepath.Join(testcli.KindReference, "examples", kind+".yaml"))
		if err != nil || !regexp.MustCompile(`(?m)^kind: `+kind+`$`).Match(example) {
			t.Errorf("kind %s has no example (%v)", kind, err)
		}
		if page, err := os.ReadFile(filepath.Join(testcli.KindReference, kind+".md")); err != nil || !bytes.Contains(page, example) {
			t.Errorf("kind %s has no page with the current example (%v): run `make generate`", kind, err)
		}
	}
}

func TestApplySchema_IsPrinted(t *testing.T) {
	t.Setenv("SUPERCLUSTER_SERVER", nowhere)
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	want := testio.ReadFile(t, testcli.ApplySchemaFile)
	var out, errOut bytes.Buffer
	if code := run(t.Context(), []string{"apply", "--schema"}, nil, &out, &errOut); code != 0 || !bytes.Equal(out.Bytes(), want) {
		t.Errorf("exit %d, %q: printed %d bytes, want the %d of %s", code, errOut.String(), out.Len(), len(want), testcli.ApplySchemaFile)
	}
	code := run(t.Context(), []string{"apply", "--schema", "-f", "shop.yaml"}, nil, &out, &errOut)
	if code == 0 || !strings.Contains(errOut.String(), "--file: cannot be used with --schema") {
		t.Errorf("with a file: exit %d, %q", code, errOut.String())
	}
}

var (
	// yamlInDocs matches fenced YAML blocks, and here-documents in shell blocks.
	yamlInDocs = regexp.MustCompile("(?ms)^( *)(?:```yaml[^\n]*|[^\n]*<< ?'?(?:END|EOF)'?[^\n]*)\n(.*?)^ *(?:```|END|EOF)$")
	kindLine   = regexp.MustCompile(`(?m)^kind:`)
)

func TestApplySchema_AcceptsTheDocs(t *testing.T) {
	pages := []string{"../../README.md"}
	err := filepath.WalkDir("../../docs", func(path string, _ fs.DirEntry, err error) error {
		if filepath.Ext(path) == ".md" {
			pages = append(pages, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, page := range pages {
		text := testio.ReadFile(t, page)
		for _, m := range yamlInDocs.FindAllStringSubmatch(string(text), -1) {
			block := strings.ReplaceAll("\n"+m[2], "\n"+m[1], "\n")
			if !kindLine.MatchString(block) || strings.Contains(block, "\napiVersion: ") { // a Kubernetes manifest
				continue
			}
			found++
			if err := testcli.ValidateDocuments(block); err != nil {
				t.Errorf("%s:%s%v", page, block, err)
			}
		}
	}
	if found < 40 {
		t.Errorf("only %d blocks with a kind were found", found)
	}
}
