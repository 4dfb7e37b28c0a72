package archive

import (
	"context"
	"io"

	"github.com/minio/minio-go/v7"
)

// Entry is a file that no schedule wrote, such as a backup made by hand.
type Entry struct {
	Name string
	// Size is in bytes.
	Size int64
}

// GetEntry opens a file as it is stored.
func (a *Archive) GetEntry(ctx context.Context, e Entry) (io.ReadCloser, error) {
	return a.storage.get(ctx, e.Name)
}

// Section gives random access to a file. In a bucket each read is one request.
func (a *Archive) Section(ctx context.Context, e Entry) *io.SectionReader {
	return io.NewSectionReader(readerAtFunc(func(p []byte, offset int64) (int, error) {
		if len(p) == 0 {
			return 0, nil
		}
		return a.storage.readAt(ctx, e.Name, p, offset)
	}), 0, e.Size)
}

type readerAtFunc func(p []byte, offset int64) (int, error)

// ReadAt implements io.ReaderAt.
func (f readerAtFunc) ReadAt(p []byte, offset int64) (int, error) { return f(p, offset) }

// Find looks up one object of a bucket. It reports false if the object cannot be found.
func (a *Archive) Find(ctx context.Context, name string) (Entry, bool) {
	b, ok := a.storage.(*bucket)
	if !ok {
		return Entry{}, false
	}
	info, err := b.client.StatObject(ctx, b.name, b.prefix+name, minio.StatObjectOptions{})
	return Entry{name, info.Size}, err == nil
}
