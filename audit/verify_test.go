package audit

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/bubble"
)

// fiveToAFile rotates after five entries of put.
func fiveToAFile(c *Config) { c.FileSize = 5*int64(len(lineOf(put("key-1"), 1))) - 1 }

// rechain computes the hashes of a file again, as someone without the key can.
func rechain(previous digest, lines [][]byte) [][]byte {
	var h hasher
	for _, line := range lines {
		previous = h.sum(&previous, line[:len(line)-hashSuffix])
		copy(line[len(line)-hashSuffix+len(hashKey):], previous[:])
	}
	return lines
}

func rename(line []byte) []byte {
	return bytes.Replace(line, []byte("token:ci"), []byte("token:cd"), 1)
}

// damages are applied to a log with the entries 1 to 5, 6 to 10 and 11 to 14 in three files.
var damages = []struct {
	name string
	file int
	// change is nil to remove the file.
	change func(l [][]byte) [][]byte
	want   string
}{
	{"changed", 1, func(l [][]byte) [][]byte { l[1] = rename(l[1]); return l }, "06.jsonl:2: entry 7 was changed"},
	{"first changed", 0, func(l [][]byte) [][]byte { l[0] = rename(l[0]); return l }, "01.jsonl:1: entry 1 was changed"},
	{"last changed", 2, func(l [][]byte) [][]byte { l[3] = rename(l[3]); return l }, "entry 14 was changed"},
	{"removed", 1, func(l [][]byte) [][]byte { return slices.Delete(l, 2, 3) }, "entry 8 was removed"},
	{"first removed", 0, func(l [][]byte) [][]byte { return l[1:] }, "entry 1 was removed"},
	{"reordered", 1, func(l [][]byte) [][]byte { l[1], l[2] = l[2], l[1]; return l }, "entry 7 is out of order"},
	{"duplicated", 1, func(l [][]byte) [][]byte { return slices.Insert(l, 1, l[0]) }, "entry 6 is out of order or duplicated"},
	{"truncated", 2, func(l [][]byte) [][]byte { return l[:2] }, "entries 13 to 14 were removed"},
	{"emptied", 2, func([][]byte) [][]byte { return nil }, "entries 11 to 14 were removed"},
	{"cut in a line", 2, func(l [][]byte) [][]byte { l[3] = l[3][:40]; return l }, "entry 14 is incomplete"},
	{"oldest file removed", 0, nil, "audit-0000000000000001.jsonl:0: entries 1 to 5 were removed"},
	{"middle file removed", 1, nil, "audit-0000000000000006.jsonl is missing"},
	{"newest file removed", 2, nil, "audit-0000000000000011.jsonl is missing"},
	{"rewritten with new hashes", 2, func(l [][]byte) [][]byte {
		first, _ := parseLink(l[0])
		l[1] = rename(l[1])
		return append(l[:1], rechain(first.hash, l[1:])...)
	}, "entry 14 d"},
	{"appended", 2, func(l [][]byte) [][]byte {
		last, _ := parseLink(l[3])
		return append(l, (&chain{last: last}).appendLine(nil, last.time+1, put("forged").appendFields(nil, nil)))
	}, " 15 "},
}

func TestVerify_FindsDamage(t *testing.T) {
	for _, d := range damages {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			for _, running := range []bool{true, false} {
				n := newNode(t, newFakeRegion(t), "n1", fiveToAFile)
				n.record(1, 14)
				if problems := n.online(); problems != "" || len(n.files()) != 3 {
					t.Fatalf("before the damage: %s in %v", problems, n.files())
				}
				check := func(when, problems string) {
					if !strings.Contains(problems, d.want) {
						t.Errorf("damaged while running: %v; %s: got %q, want %q", running, when, problems, d.want)
					}
				}
				if !running {
					n.stop()
				}
				if d.change == nil {
					must(t, os.Remove(n.files()[d.file]))
				} else {
					edit(t, n.files()[d.file], d.change)
				}
				if running {
					check("online", n.online())
					n.stop()
				}
				check("offline", n.offline())
				n.start()
				n.record(15, 16)
				check("after a restart", n.online())
				n.stop()
				check("offline after a restart", n.offline())
			}
		})
	}
}

func TestVerify_FindsAnyChangedByte(t *testing.T) {
	n := newNode(t, newFakeRegion(t), "n1")
	n.record(1, 3)
	n.stop()
	path := n.files()[0]
	data, err := os.ReadFile(path)
	must(t, err)
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	random := rand.New(rand.NewPCG(38, 8))
	for i, b := range data {
		_, err := f.WriteAt([]byte{b ^ byte(1+random.IntN(255))}, int64(i))
		if must(t, err); n.offline() == "" {
			t.Fatalf("a change of byte %d is not found", i)
		}
		_, err = f.WriteAt([]byte{b}, int64(i))
		must(t, err)
	}
	must(t, f.Close())
}

func TestVerify_UsesHeadAndAnchor(t *testing.T) {
	for name, c := range map[string]struct {
		damage func(t *testing.T, dir, earlier string)
		want   string
	}{
		"no head": {func(t *testing.T, dir, _ string) { must(t, os.Remove(filepath.Join(dir, headName))) }, "head.json was missing"},
		"forged head": {func(t *testing.T, dir, _ string) {
			edit(t, filepath.Join(dir, headName), func(l [][]byte) [][]byte {
				return [][]byte{bytes.Replace(l[0], []byte(`"first":1`), []byte(`"first":4`), 1)}
			})
		}, "head.json was missing or invalid"},
		"no key":       {func(t *testing.T, dir, _ string) { must(t, os.Remove(filepath.Join(dir, keyName))) }, "signing.key was missing"},
		"no directory": {func(t *testing.T, dir, _ string) { must(t, os.RemoveAll(dir)) }, "the log was removed or replaced"},
		"earlier copy": {func(t *testing.T, dir, earlier string) {
			must(t, os.RemoveAll(dir))
			must(t, os.Rename(earlier, dir))
		}, "entries 4 to 6 were removed"},
	} {
		t.Run(name, func(t *testing.T) {
			n, earlier := newNode(t, newFakeRegion(t), "n1"), filepath.Join(t.TempDir(), "copy")
			n.record(1, 3)
			n.stop()
			must(t, os.CopyFS(earlier, os.DirFS(n.config.Dir)))
			n.start()
			n.record(4, 6)
			n.stop()
			c.damage(t, n.config.Dir, earlier)
			for range 2 { // the second start finds the anchor of the first
				n.start()
				if problems := n.online(); !strings.Contains(problems, c.want) {
					t.Errorf("got %q, want %q", problems, c.want)
				}
				n.stop()
			}
		})
	}
}

func TestVerify_SinceAndSigner(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNode(t, newFakeRegion(t), "n1")
		n.record(1, 3)
		time.Sleep(time.Second)
		since := time.Now()
		n.record(4, 6)
		n.stop()
		verify := func(signer string) *Report {
			report, err := VerifyDir(t.Context(), n.config.Dir, signer, since)
			must(t, err)
			return report
		}
		edit(t, n.files()[0], func(l [][]byte) [][]byte { l[1] = rename(l[1]); return l })
		if problems := problemsOf(verify(verify("").GetSigner())); problems != "" {
			t.Errorf("earlier damage is reported: %s", problems)
		}
		if problems := problemsOf(verify("abcd")); !strings.Contains(problems, "not by abcd") {
			t.Errorf("another signer is accepted: %q", problems)
		}
		edit(t, n.files()[0], func(l [][]byte) [][]byte { l[3] = rename(l[3]); return l })
		if problems := problemsOf(verify("")); !strings.Contains(problems, "entry 4 was changed") {
			t.Errorf("later damage is not reported: %q", problems)
		}
	})
}

func TestVerify_AcceptsACrash(t *testing.T) {
	for name, tail := range map[string]string{"kill": "", "torn line": `{"sequence":7,"ti`, "power loss": "\x00\x00\x00 rest\"}\nmore\n"} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				n := newNode(t, newFakeRegion(t), "n1")
				want := n.record(1, 3)
				time.Sleep(anchorEvery + signEvery/2)
				want = append(want, n.record(4, 6)...)
				n.crash()
				edit(t, n.files()[0], func(l [][]byte) [][]byte { return append(l, []byte(tail)) })
				before := n.offline()
				n.start()
				want = append(want, n.record(7, 8)...)
				if problems := before + n.online() + n.offline(); problems != "" {
					t.Error(problems)
				}
				wantNames(t, n.region.list(t, &pb.ListAuditEntriesRequest{}), want)
				notes := n.region.list(t, &pb.ListAuditEntriesRequest{Method: "Recovered"}).entries
				if len(notes) == 0 || !strings.Contains(notes[len(notes)-1].GetReason(), "entries 4 to 6") {
					t.Errorf("the unsigned entries are not named: %v", notes)
				}
			})
		})
	}
}

func TestVerify_AcceptsARestoreOrReplacement(t *testing.T) {
	for _, keepsDirectory := range []bool{true, false} {
		n := newNode(t, newFakeRegion(t), "n1")
		n.record(1, 3)
		if n.stop(); !keepsDirectory {
			must(t, os.RemoveAll(n.config.Dir))
		}
		n.region.membership = "history/4"
		for range 2 {
			n.start()
			n.record(1, 1)
			if problems := n.online(); problems != "" {
				t.Error(problems)
			}
			n.stop()
		}
	}
}

func TestAnchor_OncePerMinuteWithNewEntries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNode(t, newFakeRegion(t), "n1")
		for i := range 4 {
			n.record(1, 50)
			time.Sleep(anchorEvery / 2 * time.Duration(1+i/3*4))
		}
		report, err := n.verify(t.Context(), time.Time{})
		must(t, err)
		n.stop()
		if n.region.proposals.Load() != 2 || report.GetAnchored() != 200 || report.GetSigned() != 200 {
			t.Errorf("%d proposals, %v", n.region.proposals.Load(), report)
		}
	})
}
