package ui

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"sync"
)

//go:embed all:dist
var dist embed.FS

// contentTypes replaces package mime, whose results depend on files of the operating system.
var contentTypes = map[string]string{
	".css":   "text/css; charset=utf-8",
	".html":  "text/html; charset=utf-8",
	".ico":   "image/x-icon",
	".js":    "text/javascript; charset=utf-8",
	".json":  "application/json",
	".map":   "application/json",
	".md":    "text/plain; charset=utf-8",
	".png":   "image/png",
	".svg":   "image/svg+xml",
	".txt":   "text/plain; charset=utf-8",
	".woff2": "font/woff2",
}

// file is a file of the UI, ready to be served.
type file struct {
	contentType, etag string
	content           []byte
	gzipped           func() []byte
}

// readFile reads a file, unless it or one of its directories is hidden.
func readFile(files fs.FS, name string) (*file, error) {
	if strings.Contains("/"+name, "/.") {
		return nil, fs.ErrNotExist
	}
	content, err := fs.ReadFile(files, name)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(content)
	return &file{
		contentType: cmp.Or(contentTypes[path.Ext(name)], "application/octet-stream"),
		etag:        fmt.Sprintf(`W/"%x"`, sum[:12]),
		content:     content,
		gzipped: sync.OnceValue(func() []byte {
			var out bytes.Buffer
			w, _ := gzip.NewWriterLevel(&out, gzip.BestCompression) // the level is valid
			_, _ = w.Write(content)                                 // writing to memory does not fail
			_ = w.Close()
			return out.Bytes()
		}),
	}, nil
}

// embedded maps the names of the embedded files that have been requested to their *file.
var embedded sync.Map

func openEmbedded(name string) (*file, error) {
	if f, ok := embedded.Load(name); ok {
		return f.(*file), nil
	}
	f, err := readFile(dist, "dist/"+name)
	if err == nil {
		embedded.Store(name, f)
	}
	return f, err
}

// directory is a directory with a built UI. Symbolic links cannot lead out of it.
type directory string

func (d directory) open(name string) (*file, error) {
	root, err := os.OpenRoot(string(d))
	if err != nil {
		return nil, err
	}
	defer func() { _ = root.Close() }()
	return readFile(root.FS(), name)
}
