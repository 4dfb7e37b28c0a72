package operate

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/region"
	"supercluster/region/archive"
	"supercluster/region/backup"
)

func backupListCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list FILE|DIR|s3://BUCKET/PREFIX", Short: "List backups and their restore points, without verifying their contents",
		Example: "  supercluster backup list /backups\n  supercluster backup list s3://backups/dc1 -o json", Args: cli.Args(1, 1),
	}
	source := BackupSourceFlags(cmd, a.Getenv, true)
	source.configFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := source.Prepare(cmd, args...); err != nil {
			return err
		}
		at, err := source.Locate(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		defer at.Close()
		var scheduled, single []backupText
		for _, s := range archive.Spans(at.Scheduled) {
			scheduled = append(scheduled, describeSpan(s, at))
		}
		for _, f := range at.Singles {
			b, err := lookAt(f)
			if err != nil && at.IsFile && b.Backup == nil {
				return notListable(f, err)
			}
			single = append(single, b)
		}
		return printBackups(a, scheduled, single, singleTable(single))
	}
	return cmd
}

// notListable is the error for an argument of `backup ls` that is neither a directory nor a backup.
func notListable(f SingleBackup, cause error) error {
	if f.Stream {
		return cause
	}
	if _, err := os.Stat(f.Path); err != nil && !archive.IsBucket(f.Path) {
		return backupFault(f.Path, err)
	}
	return fmt.Errorf("%s: %w", f.Path, cause)
}

func singleTable(all []backupText) *cli.Table {
	t := &cli.Table{Header: []string{"FILE", "REGION", "INCARNATION", "REVISION", "TIME", "SIZE", "STATE"}}
	for _, b := range all {
		h, name := b.Backup, filepath.Base(b.File)
		if named, ok := (SingleBackup{Path: b.File}).HeaderFromName(); h == nil && ok {
			t.Add(name, named.Region, "-", fmt.Sprint(named.Revision), named.Time.Format(time.RFC3339), sizeText(uint64(b.Size)), b.State)
			continue
		}
		if h == nil {
			t.Add(name, "-", "-", "-", "-", sizeText(uint64(b.Size)), b.State)
			continue
		}
		t.Add(name, h.Region, fmt.Sprint(h.Incarnation), fmt.Sprint(h.Revision), h.Time.Format("2006-01-02T15:04:05Z"), sizeText(uint64(b.Size)), b.State)
		if h.Local {
			t.Note("%s was created at level local and may be missing the latest writes", name)
		}
	}
	return t
}

// lookAt reads the two ends of a file.
func lookAt(f SingleBackup) (b backupText, err error) {
	b.File = f.Path
	err = b.readEnds(f)
	switch {
	case strings.HasSuffix(f.Path, unfinished):
		b.State = "unfinished"
	case err == nil:
		b.State = "whole"
	case (fault.Is(err, fault.Invalid) || fault.Is(err, fault.Denied)) && strings.HasSuffix(f.Path, archive.EncryptedSuffix):
		b.State = "encrypted"
		return b, nil
	case fault.Is(err, fault.Invalid):
		b.State = "no backup"
	case fault.Is(err, fault.Unsupported):
		b.State = "of a newer version"
	case fault.Is(err, fault.Corrupt):
		b.State = "damaged"
	default:
		b.State = "not readable"
	}
	if err != nil {
		b.Error = errtext.Of(err)
	}
	return b, err
}

func (b *backupText) readEnds(f SingleBackup) error {
	if f.section == nil {
		return fault.New(fault.Invalid, "only a regular file, a directory or a bucket can be listed").WithHint("use `supercluster backup verify -` to read from a pipe")
	}
	b.Size = f.section.Size()
	file, err := archive.DecryptSection(f.section, f.keys)
	if err != nil {
		return err
	}
	h, err := backup.ReadHeader(io.NewSectionReader(file, 0, file.Size()))
	if err != nil {
		return err
	}
	b.Backup = &h
	t, err := backup.ReadTrailer(file, file.Size())
	if err == nil {
		b.finish(&t)
	}
	return err
}

func backupVerifyCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "verify FILE|DIR|s3://BUCKET/PREFIX...", Short: "Verify the checksums of backups and the state that they restore",
		Long: `Verify each block of a backup against its checksum and the whole file against its digest, then restore it into a
temporary store and compare the state hash. The temporary directory (TMPDIR) must have enough space for the state.

In a directory or bucket, the command verifies every backup. Scheduled backups are replayed together with their changes.
The command fails if a file is damaged or missing, if it cannot decrypt one, or if it finds no backup. Use - to read one
backup from standard input.`,
		Example: `  supercluster backup verify /backups --config n1.yaml
  supercluster backup verify /backups --secrets-key secrets.key --secrets-key replaced.key
  supercluster backup verify s3://backups/dc1 --age-key backup.key`,
		Args: cli.Args(1, -1),
	}
	source := BackupSourceFlags(cmd, a.Getenv, true)
	source.configFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cmp.Or(a.CheckOutput(), source.Prepare(cmd, args...)); err != nil {
			return err
		}
		return verifyBackups(cmd.Context(), a, source, args)
	}
	return cmd
}

func verifyBackups(ctx context.Context, a *cli.App, source *BackupSource, targets []string) (wrong error) {
	var scheduled, single []backupText
	var files []SingleBackup
	for _, target := range targets {
		at, err := source.Locate(ctx, target)
		if err != nil {
			wrong = errors.Join(wrong, err)
			continue
		}
		defer at.Close()
		if err := checkNotEmpty(at); err != nil {
			return err
		}
		if len(at.Scheduled) > 0 {
			some, err := verifySpans(ctx, a, source, at)
			scheduled, wrong = append(scheduled, some...), errors.Join(wrong, err)
		}
		files = append(files, at.Backups()...)
	}
	var t cli.Table
	for i, f := range files {
		a.Remark("checking %s (%d of %d)", f.Path, i+1, len(files))
		b, err := verifyBackup(ctx, f)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		single = append(single, b)
		backupTable(&t, b)
		if err != nil {
			wrong = errors.Join(wrong, fmt.Errorf("%s: %w", f.Path, err))
		}
	}
	return errors.Join(printBackups(a, scheduled, single, &t), wrong)
}

// checkNotEmpty fails if an argument of `backup verify` names no backup.
func checkNotEmpty(at *BackupLocation) error {
	if !at.IsFile || at.Singles[0].Stream || archive.IsBucket(at.Target) {
		return at.CheckHasBackups()
	}
	_, err := os.Stat(at.Target)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fault.New(fault.NotFound, "%s does not exist", at.Target).
			WithHint("specify a backup file or a directory of backups; `supercluster backup ls DIR` lists the backups in a directory")
	case err != nil:
		return backupFault(at.Target, err)
	}
	return nil
}

func verifyBackup(ctx context.Context, f SingleBackup) (b backupText, err error) {
	b, _ = lookAt(f) // reading all of it finds the same flaws
	defer func() {
		switch b.State, b.Error = "verified", ""; {
		case fault.Is(err, fault.Corrupt):
			b.State, b.Error = "damaged", errtext.Of(err)
		case err != nil:
			b.State, b.Error = "not readable", errtext.Of(err)
		}
	}()
	file, err := f.Open()
	if err != nil {
		return b, err
	}
	defer file.Close()
	dir, err := os.MkdirTemp("", "supercluster-verify-")
	if err != nil {
		return b, backupFault(os.TempDir(), err)
	}
	counted := &io.LimitedReader{R: file, N: math.MaxInt64}
	content, err := region.VerifyBackup(ctx, counted, dir)
	b.Size = cmp.Or(b.Size, math.MaxInt64-counted.N) // a pipe has no size in advance
	if removed := os.RemoveAll(dir); err == nil && removed != nil {
		err = backupFault(dir, removed)
	}
	if err == nil {
		b.Backup = &content.Header
		b.finish(&content.Trailer)
		b.ContentHash = hex.EncodeToString(content.ContentHash[:])
	}
	return b, err
}

// backupFault says what is wrong with the folder or disk of backups. A folder that cannot be what it is used for is bad
// input; what a disk or a file system does otherwise may pass.
func backupFault(dir string, err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fault.Wrap(fault.Exhausted, err, "no space left for %s: the partial backup was removed", dir).
			WithHint("free up space, or specify a directory on another disk")
	}
	kind := fault.Unavailable
	switch {
	case errors.Is(err, fs.ErrNotExist):
		kind = fault.NotFound
	case errors.Is(err, fs.ErrPermission), errors.Is(err, fs.ErrExist), errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.EROFS),
		errors.Is(err, syscall.ENAMETOOLONG), errors.Is(err, syscall.EINVAL):
		kind = fault.Invalid
	}
	return fault.Wrap(kind, err, "cannot use directory %s for backups", dir).
		WithHint("specify a directory that exists or can be created, and that this user can read and write")
}

// outFault is backupFault for the folder that a backup is to go to: that it can not be made is bad input, too.
func outFault(dir string, err error) error {
	e := backupFault(dir, err)
	if f, ok := fault.As(e); ok && f.Kind == fault.NotFound {
		f.Kind = fault.Invalid
	}
	return e
}
