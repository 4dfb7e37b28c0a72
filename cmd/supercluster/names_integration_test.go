//go:build integration

package main

import (
	"strings"
	"testing"
)

// TestNames: every command line in the documents and in the hints of errors names commands and flags that exist.
func TestNames(t *testing.T) {
	root, found := tree(), 0
	for path, text := range texts(t) {
		for _, m := range said.FindAllStringSubmatch(text, -1) {
			found++
			line, _, _ := strings.Cut(m[1]+m[2], " | ") // the flags after a pipe belong to another program
			if problem := unknownName(root, shellWord.FindAllString(line, -1)); problem != "" {
				t.Errorf("%s: %q: %s", path, m[0], problem)
			}
		}
	}
	if found < 200 {
		t.Errorf("only %d command lines were found", found)
	}
	for _, wrong := range []string{"federation stauts", "dev --regoins 3", "region cost dc2 5ms", "backup create -x"} {
		if unknownName(root, strings.Fields(wrong)) == "" {
			t.Errorf("%q is taken for a command line", wrong)
		}
	}
}
