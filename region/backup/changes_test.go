package backup

import (
	"bytes"
	"encoding/hex"
	"io"
	"strings"
	"testing"

	"supercluster/region/record"
)

func TestChanges_Format(t *testing.T) {
	var file bytes.Buffer
	entry := record.Applied{Index: 9, After: record.Positions{System: 2, Data: 3}, Cuts: []uint16{1, 4}, Entry: []byte{0xee}}
	if err := WriteChanges(&file, &Header{RegionID: strings.Repeat("ab", 16), After: 8, AppliedIndex: 9}, []record.Applied{entry}); err != nil {
		t.Fatal(err)
	}
	in, err := NewReader(&file)
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	const want = "0900000000000000" + "0200000000000000" + "0300000000000000" + "0200" + "01000000" + "01000400" + "ee"
	if got, err := io.ReadAll(in); err != nil || hex.EncodeToString(got) != want {
		t.Errorf("%x: %v", got, err)
	}
}
