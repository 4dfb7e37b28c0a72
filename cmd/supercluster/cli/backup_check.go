package cli

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"supercluster/internal/fault"
	"supercluster/region"
	"supercluster/region/archive"
	"supercluster/region/backup"
)

func (a *App) backupListCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "ls FOLDER|s3://BUCKET/PREFIX", Short: "List backups and the moments that they restore, without checking what is in them",
		Example: "  supercluster backup ls /backups\n  supercluster backup ls s3://backups/dc1 -o json", Args: args(1, 1),
	}
	source := BackupSourceFlags(cmd, a.Getenv, false)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var scheduled, single []backupText
		_, err := source.Scheduled(cmd.Context(), args[0], func(_ *archive.Archive, files []archive.File) error {
			for _, s := range archive.Spans(files) {
				scheduled = append(scheduled, describeSpan(s, files))
			}
			return nil
		})
		if err == nil && !archive.IsBucket(args[0]) {
			single, err = listBackups(args[0])
		}
		if err != nil {
			return err
		}
		t := table{header: []string{"FILE", "REGION", "INCARNATION", "REVISION", "TIME", "SIZE", "STATE"}}
		for _, b := range single {
			h := b.Backup
			if h == nil {
				t.add(filepath.Base(b.File), "-", "-", "-", "-", sizeText(uint64(b.Size)), b.State)
				continue
			}
			t.add(filepath.Base(b.File), h.Region, fmt.Sprint(h.Incarnation), fmt.Sprint(h.Revision),
				h.Time.Format("2006-01-02T15:04:05Z"), sizeText(uint64(b.Size)), b.State)
		}
		return a.printBackups(scheduled, single, &t)
	}
	return cmd
}

// isScheduled reports whether a schedule wrote a file.
func isScheduled(path string) bool {
	_, ok := archive.ParseName(filepath.Base(path))
	return ok
}

// listBackups looks at every file of a folder that no schedule wrote, in the order of their names.
func listBackups(dir string) ([]backupText, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, backupFault(dir, err)
	}
	all := []backupText{}
	for _, e := range entries {
		if e.Type().IsRegular() && !isScheduled(e.Name()) {
			all = append(all, lookAt(filepath.Join(dir, e.Name())))
		}
	}
	return all, nil
}

// lookAt reads the two ends of a file.
func lookAt(path string) backupText {
	b := backupText{File: path, State: "damaged"}
	err := func() error {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		info, err := f.Stat()
		if err != nil {
			return err
		}
		b.Size = info.Size()
		h, err := backup.ReadHeader(f)
		if err != nil {
			return err
		}
		b.Backup = &h
		t, err := backup.ReadTrailer(f, b.Size)
		if err != nil {
			return err
		}
		b.finish(&t)
		return nil
	}()
	switch {
	case strings.HasSuffix(path, unfinished):
		b.State = "unfinished"
	case err == nil:
		b.State = "whole"
	case fault.Is(err, fault.Invalid):
		b.State = "no backup"
	case fault.Is(err, fault.Unsupported):
		b.State = "of a newer version"
	}
	if err != nil {
		b.Error = errorText(err)
	}
	return b
}

func (a *App) backupVerifyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "verify FILE|FOLDER|s3://BUCKET/PREFIX...", Short: "Check backups: every block, and the state that a restore would have",
		Long: `Check backups: every block against its checksum and the whole against its digest, then restore into a store that is thrown
away, and compare the hash of the state there. It needs room for the state in the folder for temporary files (TMPDIR).

Of a folder every file is checked that ends in ` + backup.Suffix + `. Scheduled backups are replayed with their changes. It fails when
a file is damaged or missing, and when there is none.`,
		Example: "  supercluster backup verify /backups\n  supercluster backup verify /backups/dc1-20261128T020000.000Z-r1200" + backup.Suffix, Args: args(1, -1),
	}
	source := BackupSourceFlags(cmd, a.Getenv, true)
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return a.verifyBackups(cmd.Context(), source, args) }
	return cmd
}

func (a *App) verifyBackups(ctx context.Context, source *BackupSource, targets []string) (wrong error) {
	var scheduled, single []backupText
	var files []string
	for _, target := range targets {
		found, err := source.Scheduled(ctx, target, func(from *archive.Archive, files []archive.File) error {
			some, err := a.verifySpans(ctx, source, from, files)
			scheduled = append(scheduled, some...)
			return err
		})
		wrong = errors.Join(wrong, err)
		some, err := backupFiles([]string{target})
		if found {
			some = slices.DeleteFunc(some, isScheduled)
		} else if err != nil {
			return err
		}
		files = append(files, some...)
	}
	var t table
	for i, path := range files {
		fmt.Fprintf(a.Err, "checking %s (%d of %d)\n", path, i+1, len(files))
		b, err := verifyBackup(ctx, source, path)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		single = append(single, b)
		backupTable(&t, b)
		if err != nil {
			wrong = errors.Join(wrong, fmt.Errorf("%s: %w", path, err))
		}
	}
	return errors.Join(a.printBackups(scheduled, single, &t), wrong)
}

// backupFiles lists the files that arguments name.
func backupFiles(paths []string) (files []string, err error) {
	for _, path := range paths {
		info, err := os.Stat(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil, fault.New(fault.NotFound, "there is no %s", path).
				WithHint("name a backup, or a folder with backups; `supercluster backup ls FOLDER` lists those of a folder")
		case err != nil:
			return nil, backupFault(path, err)
		case !info.IsDir():
			files = append(files, path)
			continue
		}
		in, err := filepath.Glob(filepath.Join(path, "*"+backup.Suffix))
		if err != nil {
			return nil, backupFault(path, err)
		}
		if len(in) == 0 {
			return nil, fault.New(fault.NotFound, "there is no backup in %s: no file there ends in %s", path, backup.Suffix).
				WithHint("name the folder that was given to `supercluster backup create --out`")
		}
		files = append(files, in...)
	}
	return files, nil
}

func verifyBackup(ctx context.Context, source *BackupSource, path string) (b backupText, err error) {
	b = lookAt(path)
	defer func() {
		if b.State, b.Error = "verified", ""; err != nil {
			b.State, b.Error = "damaged", errorText(err)
		}
	}()
	file, err := source.Open(path)
	if err != nil {
		return b, err
	}
	defer file.Close()
	dir, err := os.MkdirTemp("", "supercluster-verify-")
	if err != nil {
		return b, backupFault(os.TempDir(), err)
	}
	content, err := region.VerifyBackup(ctx, file, dir)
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
		return fault.Wrap(fault.Exhausted, err, "the disk of %s is full: what was written of the backup was removed", dir).
			WithHint("make room, or name a folder on another disk")
	}
	kind := fault.Unavailable
	switch {
	case errors.Is(err, fs.ErrNotExist):
		kind = fault.NotFound
	case errors.Is(err, fs.ErrPermission), errors.Is(err, fs.ErrExist), errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.EROFS),
		errors.Is(err, syscall.ENAMETOOLONG), errors.Is(err, syscall.EINVAL):
		kind = fault.Invalid
	}
	return fault.Wrap(kind, err, "the folder %s cannot be used for backups", dir).
		WithHint("name a folder that exists or can be made, and that this user may read and write")
}

// outFault is backupFault for the folder that a backup is to go to: that it can not be made is bad input, too.
func outFault(dir string, err error) error {
	e := backupFault(dir, err)
	if f, ok := fault.As(e); ok && f.Kind == fault.NotFound {
		f.Kind = fault.Invalid
	}
	return e
}
