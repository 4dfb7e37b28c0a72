package doctor

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"time"
)

// MaxFile bounds each file of a bundle, in bytes.
const MaxFile = 16 << 20

// Bundle is the files of a support bundle by name.
type Bundle map[string][]byte

// Missing is the file that lists what could not be collected.
const Missing = "missing.txt"

// Add stores a file, or records why it is missing.
func (b Bundle) Add(name string, data []byte, err error) {
	if err != nil {
		b[Missing] = fmt.Appendf(b[Missing], "%s: %v\n", name, err)
		return
	}
	b[name] = data
}

// Write writes the bundle as a gzipped tar file. Callers add no source that holds secrets by design; credentials that a user put into a URL,
// or that another program wrote into a log, are removed here.
func (b Bundle) Write(w io.Writer, now time.Time) error {
	credentials := []*regexp.Regexp{ // what the first group matches stays
		regexp.MustCompile(`(?s)()-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*-----|$)`),
		regexp.MustCompile(`(://)[^/\s"]+@`),
		regexp.MustCompile(`(://[^\s"?]+\?)[^\s"\\]+`),
		regexp.MustCompile(`(://)[^\s"]+@`), // a password with a slash; after queries, which may have an @
		regexp.MustCompile(`(?i)(bearer |authorization: basic |AGE-SECRET-KEY-|\bscj1_|\bsck_|sct_[a-z2-7]{16}_)[\w.+/=~-]+`),
		regexp.MustCompile(`()eyJ[\w-]{8,}\.[\w-]{3,}\.[\w-]*`), // a JWT
		regexp.MustCompile(`(?i)((?:password|token|secret|secret_access_key)\\?"? ?[:=] ?\\?"?)[^\s"\\]+`),
	}
	zipped := gzip.NewWriter(w)
	archive := tar.NewWriter(zipped)
	for _, name := range slices.Sorted(maps.Keys(b)) {
		data := b[name]
		for _, pattern := range credentials {
			data = pattern.ReplaceAll(data, []byte("${1}[removed]"))
		}
		header := &tar.Header{Name: "support/" + name, Mode: 0o600, Size: int64(len(data)), ModTime: now.Truncate(time.Second)}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(data); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), zipped.Close())
}

// Tail reads r to its end and gives the whole lines within its last limit bytes.
func Tail(r io.Reader, limit int) ([]byte, error) {
	var kept bytes.Buffer
	for {
		_, err := io.CopyN(&kept, r, int64(limit))
		if extra := kept.Len() - limit; extra > 0 {
			kept.Next(extra - 1)
			_, _ = kept.ReadBytes('\n') // without a line end nothing is kept
		}
		if errors.Is(err, io.EOF) {
			// Without its zero bytes, ASCII in UTF-16 is text in which Write finds credentials.
			return bytes.ReplaceAll(kept.Bytes(), []byte{0}, nil), nil
		} else if err != nil {
			return nil, err
		}
	}
}
