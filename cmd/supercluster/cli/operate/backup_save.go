package operate

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"filippo.io/age"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/atomicfile"
	"supercluster/region/archive"
	"supercluster/region/backup"
)

// manualBackup is a backup to store. protection applies unless the producer has encrypted it.
type manualBackup struct {
	produce    backupProducer
	protection archive.Protection
	keyCheck   *keyCheck
}

// saveBackup stores a backup where --out says, and prints what it is of.
func saveBackup(ctx context.Context, a *cli.App, from manualBackup, out string, access archive.Access) (err error) {
	var made backupText
	report := a
	switch {
	case out == standardStream:
		if err := a.CheckBinaryOutput(); err != nil {
			return err
		}
		made, err = copyBackup(ctx, a, from, a.Out, cli.WriteError)
		made.File, report = out, a.ReportingOnStderr()
	case archive.IsBucket(out):
		made, err = backupToBucket(ctx, a, from, out, access)
	default:
		made, err = backupToFolder(ctx, a, from, out)
	}
	if err != nil {
		return err
	}
	if !made.Encrypted && !from.protection.Plaintext {
		a.Remark("warning: this backup is not encrypted, so that release 0.5.0 can restore it: it has feature level %d; "+
			"to encrypt it, add --recipient", made.Backup.FeatureLevel)
	}
	if made.Backup.Local {
		a.Remark("warning: this backup contains the state of node %s only and may be missing the latest writes", made.Backup.Node)
	}
	if made.Group {
		a.Remark("a restore also requires the directory group/%s/identity from a server's data directory", made.Backup.RegionID)
	}
	var t cli.Table
	backupTable(&t, made)
	return report.PrintPlain(made, &t)
}

// copyBackup writes a backup to w and checks it on the way. explain converts the errors of w.
func copyBackup(ctx context.Context, a *cli.App, from manualBackup, w io.Writer, explain func(error) error) (made backupText, err error) {
	out := &countingWriter{w: w}
	check := func(plain io.Reader, encrypted bool) error {
		in, err := backup.NewReader(plain)
		if err != nil {
			return err
		}
		defer in.Close()
		content, err := checkRows(a, in, from.keyCheck)
		if err == nil && encrypted {
			err = from.keyCheck.verify(ctx, &in.Header)
		}
		made = backupText{Backup: &in.Header, State: "whole", ContentHash: hex.EncodeToString(content[:]), Encrypted: encrypted}
		made.finish(&in.Trailer)
		return cmp.Or(ctx.Err(), err)
	}
	err = from.produce(ctx, func(r io.Reader, fileKey []byte) error {
		if fileKey != nil {
			plain, err := archive.Decrypt(io.NopCloser(io.TeeReader(r, out)), []age.Identity{age.NewInjectedFileKeyIdentity(fileKey)})
			if err != nil {
				return err
			}
			return check(plain, true)
		}
		h, r, err := backup.PeekHeader(r)
		if err != nil {
			return err
		}
		e, err := from.protection.For(ctx, h.FeatureLevel)
		if err != nil {
			return err
		}
		return archive.Encrypt(out, e.Recipients, func(w io.Writer) error { return check(io.TeeReader(r, w), len(e.Recipients) > 0) })
	})
	made.Size = out.size
	if out.err != nil {
		return made, explain(out.err)
	}
	return made, err
}

const nameTime = "20060102T150405.000Z"

var encryptedName = regexp.MustCompile(`^(.+)-(\d{8}T[\d.]+Z)-r(\d+)` + regexp.QuoteMeta(backup.Suffix+archive.EncryptedSuffix) + `$`)

// HeaderFromName returns the region's name, the time and the revision that `backup create` put in the name of an encrypted file.
func (f SingleBackup) HeaderFromName() (h backup.Header, ok bool) {
	parts := encryptedName.FindStringSubmatch(filepath.Base(f.Path))
	if parts == nil {
		return h, false
	}
	when, err := time.Parse(nameTime, parts[2])
	revision, invalid := strconv.ParseUint(parts[3], 10, 64)
	return backup.Header{Region: parts[1], Time: when, Revision: revision}, err == nil && invalid == nil
}

// name returns the file name of a manual backup.
func (b *backupText) name() string {
	h := b.Backup
	name := fmt.Sprintf("%s-%s-r%d%s", h.Region, h.Time.UTC().Format(nameTime), h.Revision, backup.Suffix)
	if b.Encrypted {
		name += archive.EncryptedSuffix
	}
	return name
}

// backupToFolder writes a backup under a name that says that it is not finished, and gives it its name at the end.
func backupToFolder(ctx context.Context, a *cli.App, from manualBackup, dir string) (made backupText, err error) {
	// The folder comes first: the server begins at once when it is asked, and pins its state.
	_, missing := os.Stat(dir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return made, outFault(dir, err)
	}
	file, err := os.CreateTemp(dir, "backup-*"+unfinished)
	if err != nil {
		return made, outFault(dir, err)
	}
	defer func() {
		file.Close()
		if err != nil {
			_ = os.Remove(file.Name()) // the first error says more
			if missing != nil {
				_ = os.Remove(dir) // made here, and empty but for what others put into it
			}
		}
	}()
	if made, err = copyBackup(ctx, a, from, file, func(err error) error { return backupFault(dir, err) }); err != nil {
		return made, err
	}
	made.File = filepath.Join(dir, made.name())
	if err = errors.Join(file.Sync(), file.Close()); err == nil {
		err = atomicfile.Rename(file.Name(), made.File)
	}
	if err != nil {
		return made, backupFault(dir, err)
	}
	return made, nil
}

// backupToBucket goes through a temporary file, because the server drops a client that pauses for
// as long as the upload of one part may take.
func backupToBucket(ctx context.Context, a *cli.App, from manualBackup, target string, access archive.Access) (made backupText, err error) {
	bucket, err := archive.Open(target, access)
	if err != nil {
		return made, err
	}
	defer bucket.Close()
	explain := func(err error) error { return backupFault(os.TempDir(), err) }
	file, err := os.CreateTemp("", "supercluster-backup-")
	if err != nil {
		return made, explain(err)
	}
	defer file.Close()
	if err := os.Remove(file.Name()); err != nil { // so that nothing stays if the process is killed
		return made, explain(err)
	}
	if made, err = copyBackup(ctx, a, from, file, explain); err != nil {
		return made, err
	}
	stored, err := bucket.PutEntry(ctx, func(w io.Writer) (string, error) {
		_, err := io.Copy(w, io.NewSectionReader(file, 0, made.Size))
		return made.name(), err
	})
	if warning := bucket.Warning(); warning != "" {
		a.Remark("warning: %s", warning)
	}
	made.File = strings.TrimRight(target, "/") + "/" + stored.Name
	return made, err
}

// countingWriter counts bytes and keeps its error, which a reader of a tee would wrap.
type countingWriter struct {
	w    io.Writer
	size int64
	err  error
}

// Write implements io.Writer.
func (c *countingWriter) Write(p []byte) (n int, err error) {
	if c.err != nil {
		return 0, c.err
	}
	n, c.err = c.w.Write(p)
	c.size += int64(n)
	return n, c.err
}
