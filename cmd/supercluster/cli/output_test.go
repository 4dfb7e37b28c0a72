package cli

import (
	"bytes"
	"strings"
	"testing"

	"supercluster/internal/base/fault"
)

func TestTable(t *testing.T) {
	tb := Table{Header: []string{"NAME", "HEALTH", "X"}}
	tb.Add("é", "passing", "1")
	tb.Add("longer", "critical", "")
	tb.Note("note")
	var plain, colored bytes.Buffer
	if err := tb.write(&plain, false); err != nil {
		t.Fatal(err)
	}
	if want := "NAME    HEALTH    X\né       passing   1\nlonger  critical\nnote\n"; plain.String() != want {
		t.Errorf("got\n%s\nwant\n%s", plain.String(), want)
	}
	if err := tb.write(&colored, true); err != nil {
		t.Fatal(err)
	}
	if want := "é       \x1b[32mpassing\x1b[0m   1\n"; !strings.Contains(colored.String(), want) {
		t.Errorf("colour: %q", colored.String())
	}
}

func TestColor_OnlyOnTerminals(t *testing.T) {
	if isTerminal(&bytes.Buffer{}) {
		t.Error("a buffer is taken for a terminal")
	}
}

func TestExitCodes_ListEveryKind(t *testing.T) {
	text := exitCodes()
	for _, k := range fault.Kinds() {
		if !strings.Contains(text, k.String()) {
			t.Errorf("the help does not list %v", k)
		}
	}
}
