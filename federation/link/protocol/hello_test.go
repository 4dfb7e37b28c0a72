package protocol

import (
	"bytes"
	"encoding/hex"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/upgrade/floor"
)

// Region ids.
var (
	west = [16]byte{1}
	east = [16]byte{2}
)

func testHello(lowest, highest uint16) Hello {
	return Hello{Versions: Versions{lowest, highest}, Level: floor.Level + 1, MaxFrame: 1 << 20, MaxMessage: 8 << 20, Region: west}
}

func TestHello_Negotiate(t *testing.T) {
	small := testHello(1, 1)
	small.MaxFrame = 1
	none := Hello{Region: west}
	lowLevel, belowFloor := testHello(1, 1), testHello(1, 1)
	lowLevel.Level, belowFloor.Level = floor.Level, floor.Level-1
	for _, tt := range []struct {
		name      string
		own, peer Hello
		region    [16]byte
		version   uint16
		kind      fault.Kind
	}{
		{"same", testHello(1, 1), testHello(1, 1), west, 1, 0},
		{"newer peer", testHello(1, 2), testHello(1, 9), west, 2, 0},
		{"older peer", testHello(2, 4), testHello(1, 3), west, 3, 0},
		{"lower level", testHello(1, 1), lowLevel, west, 1, 0},
		{"level below the floor", testHello(1, 1), belowFloor, west, 0, fault.Unsupported},
		{"peer too new", testHello(1, 2), testHello(3, 4), west, 0, fault.Unsupported},
		{"peer too old", testHello(3, 4), testHello(1, 2), west, 0, fault.Unsupported},
		{"no range", testHello(1, 2), testHello(4, 2), west, 0, fault.Invalid},
		{"no fields", testHello(1, 2), none, west, 0, fault.Invalid},
		{"another region", testHello(1, 1), testHello(1, 1), east, 0, fault.Denied},
		{"frames too small", testHello(1, 1), small, west, 0, fault.Invalid},
	} {
		got, err := Negotiate(tt.own, tt.peer, tt.region)
		switch {
		case tt.version == 0 && !fault.Is(err, tt.kind):
			t.Errorf("%s: %v, not %s", tt.name, err, tt.kind)
		case tt.version != 0 && (err != nil || got.Version != tt.version || got.Level != min(tt.own.Level, tt.peer.Level)):
			t.Errorf("%s: %+v, %v", tt.name, got, err)
		}
	}
}

func TestHello_UnknownFields(t *testing.T) {
	want := testHello(1, 5)
	want.Extra = true
	b := want.Encode()
	b = append(b, 0x77, 0x77, 0, 3, 'n', 'e', 'w')
	b[5] += 7
	got, err := ReadHello(bytes.NewReader(b))
	if err != nil || got != want {
		t.Errorf("%+v, %v", got, err)
	}
	for i := range b {
		if _, err := ReadHello(bytes.NewReader(b[:i])); err == nil {
			t.Errorf("%d of %d bytes were taken", i, len(b))
		}
	}
	if _, err := ReadHello(bytes.NewReader([]byte("GET / HTTP/1.1\r\n"))); !fault.Is(err, fault.Invalid) {
		t.Errorf("HTTP: %v", err)
	}
	if _, err := decodeHello([]byte{0, 1, 0, 1, 9}); !fault.Is(err, fault.Corrupt) {
		t.Errorf("a version of one byte: %v", err)
	}
}

// Released versions read and send these bytes.
func TestBytes(t *testing.T) {
	h := testHello(1, 2)
	h.Level, h.Extra = 7, true
	for _, tt := range []struct {
		name, want string
		got        []byte
	}{
		{"hello", "53434c4b" + "003c" + "000100020001" + "000200020002" + "0003000400000007" + "0004000400100000" + "0005000400800000" +
			"0006001001000000000000000000000000000000" + "00070000", h.Encode()},
		{"message of one frame", "000000030000000309000000616263", AppendMessage(nil, 9, []byte("abc"), 3, false, 4096)},
		{"compressed message of two frames", "00000002000002bc090300006162" + "00000001000002bc0902000063", AppendMessage(nil, 9, []byte("abc"), 700, true, 2)},
	} {
		if got := hex.EncodeToString(tt.got); got != tt.want {
			t.Errorf("%s: %s, not %s", tt.name, got, tt.want)
		}
	}
}

func FuzzHello(f *testing.F) {
	h := testHello(1, 2)
	f.Add(h.Encode())
	f.Fuzz(func(_ *testing.T, b []byte) { _, _ = ReadHello(bytes.NewReader(b)) })
}
