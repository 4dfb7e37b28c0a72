package archive

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"io"
	"slices"
	"strings"
	"time"

	"filippo.io/age"

	"supercluster/internal/base/fault"
)

const (
	// maxListed bounds the memory of a listing.
	maxListed = 1_000_000
	// UploadLimit bounds one Put. An unfinished upload of twice this age belongs to nobody.
	UploadLimit = time.Hour
	// cleanLimit bounds the removal of a failed upload.
	cleanLimit = 2 * time.Second
)

// storage is a folder or a bucket. Its errors are faults.
type storage interface {
	put(ctx context.Context, name string, r io.Reader) error
	get(ctx context.Context, name string) (io.ReadCloser, error)
	readAt(ctx context.Context, name string, p []byte, offset int64) (int, error)
	rename(ctx context.Context, from, to string, size int64) error
	remove(ctx context.Context, name string) error
	list(ctx context.Context, fn func(name string, size int64) error) error
	close()
}

// Archive is a folder or a prefix of a bucket.
type Archive struct {
	target  string
	storage storage
}

// IsBucket reports whether a target is the URL of a bucket.
func IsBucket(target string) bool { return strings.HasPrefix(target, "s3://") }

// Open prepares access to a folder or to s3://BUCKET/PREFIX. It reads the credentials and makes no connection.
func Open(target string, access Access) (*Archive, error) {
	if err := CheckTarget(target); err != nil {
		return nil, err
	}
	if !IsBucket(target) {
		return &Archive{target, folder(target)}, nil
	}
	b, err := openBucket(target, access)
	if err != nil {
		return nil, err
	}
	return &Archive{target, b}, nil
}

// Close ends idle connections.
func (a *Archive) Close() { a.storage.close() }

// Warning returns a condition that the operator should know of although the calls so far
// succeeded; empty if there is none.
func (a *Archive) Warning() string {
	if b, ok := a.storage.(*bucket); ok && b.retains.Load() {
		return "bucket " + b.name + " retains deleted files as noncurrent versions, so `keep` does not free any space: " +
			"add a lifecycle rule that expires noncurrent versions, or allow s3:DeleteObjectVersion"
	}
	return ""
}

// List returns the files of all schedules, oldest first.
func (a *Archive) List(ctx context.Context) (all []File, err error) {
	all, _, err = a.Contents(ctx)
	return all, err
}

// Contents returns the files of all schedules, oldest first, and all other files by name.
func (a *Archive) Contents(ctx context.Context) (scheduled []File, other []Entry, err error) {
	err = a.storage.list(ctx, func(name string, size int64) error {
		if f, ok := ParseName(name); ok {
			f.Size = size
			scheduled = append(scheduled, f)
		} else if name != "" && !strings.HasSuffix(name, "/") && len(other) < maxListed {
			other = append(other, Entry{name, size})
		}
		if len(scheduled) > maxListed {
			return fault.New(fault.TooLarge, "%s has more than %d backup files", a.target, maxListed).WithHint("use a separate location for each schedule")
		}
		return nil
	})
	slices.SortFunc(scheduled, func(x, y File) int { return cmp.Or(x.Time.Compare(y.Time), cmp.Compare(x.Last.Index, y.Last.Index)) })
	return scheduled, other, err
}

// Get opens a file as it is stored.
func (a *Archive) Get(ctx context.Context, f File) (io.ReadCloser, error) {
	return a.storage.get(ctx, f.Name())
}

// Remove removes a file; one that is not there is no error.
func (a *Archive) Remove(ctx context.Context, f File) error { return a.storage.remove(ctx, f.Name()) }

// Sweep removes uploads that a crash left unfinished.
func (a *Archive) Sweep(ctx context.Context, now time.Time) error {
	return a.storage.list(ctx, func(name string, _ int64) error {
		if m := partialName.FindStringSubmatch(name); m != nil {
			if began, err := time.Parse(timeLayout, m[1]); err == nil && now.Sub(began) > 2*UploadLimit {
				return a.storage.remove(ctx, name)
			}
		}
		return nil
	})
}

// Put stores what write writes, encrypted if there are recipients. It reads the file back, compares it, and then names it as write describes it.
func (a *Archive) Put(ctx context.Context, recipients []age.Recipient, write func(io.Writer) (File, error)) (f File, err error) {
	stored, err := a.PutEntry(ctx, func(w io.Writer) (string, error) {
		err := Encrypt(w, recipients, func(w io.Writer) (err error) {
			f, err = write(w)
			return err
		})
		f.Encrypted, f.Time = len(recipients) > 0, f.Time.UTC().Truncate(time.Millisecond)
		return f.Name(), err
	})
	f.Size = stored.Size
	return f, err
}

// PutEntry stores what write writes, reads it back, and then gives it the name that write returns.
func (a *Archive) PutEntry(ctx context.Context, write func(io.Writer) (name string, err error)) (e Entry, err error) {
	ctx, cancel := context.WithTimeout(ctx, UploadLimit)
	defer cancel()
	partial := "upload_" + time.Now().UTC().Format(timeLayout) + "_" + rand.Text() + partialSuffix
	defer func() {
		if err != nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanLimit)
			defer cancel()
			_ = a.storage.remove(ctx, partial) // otherwise Sweep does
		}
	}()
	sent := sha256.New()
	err = Pipe(func(w io.Writer) (err error) {
		e.Name, err = write(io.MultiWriter(w, sent))
		return err
	}, func(r io.Reader) error { return a.storage.put(ctx, partial, r) })
	if err != nil {
		return e, err
	}
	if e.Size, err = a.readBack(ctx, partial, sent.Sum(nil)); err != nil {
		return e, err
	}
	return e, a.storage.rename(ctx, partial, e.Name, e.Size)
}

func (a *Archive) readBack(ctx context.Context, name string, want []byte) (size int64, err error) {
	r, err := a.storage.get(ctx, name)
	if err != nil {
		return 0, err
	}
	defer r.Close()
	got := sha256.New()
	if size, err = io.Copy(got, r); err == nil && !bytes.Equal(got.Sum(nil), want) {
		err = fault.New(fault.Corrupt, "the data read back from %s differs from the data written", a.target).WithHint("check the storage and the network path to it")
	}
	return size, err
}

// Pipe runs write and read concurrently, connected by a pipe. It returns the error that came first, since the other one follows from it.
func Pipe(write func(io.Writer) error, read func(io.Reader) error) error {
	r, w := io.Pipe()
	ends := make(chan error, 2)
	go func() {
		err := write(w)
		ends <- err
		w.CloseWithError(err)
	}()
	ends <- read(r)
	r.Close()
	return cmp.Or(<-ends, <-ends)
}
