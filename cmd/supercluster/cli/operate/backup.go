package operate

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/backup"
	"supercluster/region/state"
)

// unfinished ends the name of a backup that is being written.
const unfinished = ".partial"

// BackupCommand returns the `backup` command. Package main adds `restore`, which needs no server.
func BackupCommand(a *cli.App) *cobra.Command {
	return cli.Group("backup", "Create, verify and restore backups, and monitor backup schedules",
		"  supercluster backup create --out /backups\n  supercluster backup verify /backups --config n1.yaml",
		backupCreateCommand(a), backupListCommand(a), backupVerifyCommand(a), backupStatusCommand(a), backupKeygenCommand(a))
}

// backupText is what is printed of a backup.
type backupText struct {
	File   string         `json:"file"`
	Size   int64          `json:"size"`
	Backup *backup.Header `json:"backup,omitempty"`
	// Group is set if the backup is of a group, and not of a region.
	Group bool   `json:"group,omitempty"`
	Rows  uint64 `json:"rows"`
	Bytes uint64 `json:"bytes"`
	Hash  string `json:"state_hash,omitempty"`
	// ContentHash is that of every node of a region that begins with the backup; known when all of it was read.
	ContentHash string `json:"content_hash,omitempty"`
	// Encrypted is set by `backup create`.
	Encrypted bool `json:"encrypted,omitempty"`
	// State is `verified`, `whole` (it has its end; not checked), or what is wrong.
	State string `json:"state"`
	Error string `json:"error,omitempty"`
	// Span is set for a scheduled backup; Size then includes its changes.
	Span *spanText `json:"scheduled,omitempty"`
}

// finish adds the end of a backup whose header is known.
func (b *backupText) finish(t *backup.Trailer) {
	b.Group = backup.OfGroup(b.Backup.Region, b.Backup.RegionID)
	b.Rows, b.Bytes, b.Hash = t.Rows, t.Bytes, hex.EncodeToString(t.Hash[:])
}

// checkRows reads a backup to its end, compares the hash of its state, and gives that of its content.
func checkRows(a *cli.App, in *backup.Reader, keys *keyCheck) (content [32]byte, err error) {
	rows, bytes, h, c := uint64(0), uint64(0), state.NewHasher(), state.NewContentHasher()
	p := newProgress(a)
	if err := state.ReadSnapshot(in, func(key, value []byte) error {
		rows, bytes = rows+1, bytes+uint64(len(key)+len(value))
		p.tell(rows, bytes)
		return errors.Join(h.Add(key, value), c.Add(key, value), keys.add(key, value))
	}); err != nil {
		return content, err
	}
	var one [1]byte
	if n, err := in.Read(one[:]); n > 0 || !errors.Is(err, io.EOF) {
		return content, errors.Join(fault.New(fault.Corrupt, "the backup has data after the end of its state"), err)
	}
	if rows != in.Trailer.Rows || h.Sum() != in.Trailer.Hash {
		return content, fault.New(fault.Corrupt, "the received state has %d rows and hash %x, expected %d and %x", rows, h.Sum(), in.Trailer.Rows, in.Trailer.Hash).
			WithHint("create the backup again")
	}
	return c.Sum(), nil
}

// progress tells on the error output how far long work is, once a second.
type progress struct {
	app  *cli.App
	last time.Time
}

func newProgress(a *cli.App) *progress { return &progress{app: a, last: time.Now()} }

func (p *progress) tell(rows, bytes uint64) {
	if rows%1024 != 0 || time.Since(p.last) < time.Second {
		return
	}
	p.last = time.Now()
	fmt.Fprintf(p.app.Err, "%d rows, %s\n", rows, sizeText(bytes))
}

func sizeText(n uint64) string {
	const mega = 1 << 20
	if n < mega {
		return fmt.Sprintf("%.1f KiB", float64(n)/(1<<10))
	}
	return fmt.Sprintf("%.1f MiB", float64(n)/mega)
}

func backupTable(t *cli.Table, b backupText) {
	t.Add("file", b.File)
	if h := b.Backup; h != nil {
		of := "region"
		if b.Group {
			of = "group"
		}
		t.Add(of, fmt.Sprintf("%s (%s), incarnation %d", h.Region, h.RegionID, h.Incarnation))
		t.Add("revision", fmt.Sprintf("%d (system %d, compacted %d)", h.Revision, h.SystemRevision, h.CompactedRevision))
		t.Add("made", fmt.Sprintf("%s on node %s, version %s", h.Time.Format(time.RFC3339), h.Node, h.Version))
		if h.Local {
			t.Add("level", "local: may be missing the latest writes")
		}
	}
	t.Add("rows, bytes", fmt.Sprintf("%d, %s in a file of %s", b.Rows, sizeText(b.Bytes), sizeText(uint64(b.Size))))
	t.Add("state hash", cli.OrDash(b.Hash))
	t.Add("content hash", cli.OrDash(b.ContentHash))
	t.Add("state", strings.TrimSuffix(b.State+": "+b.Error, ": "))
}
