package docfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"supercluster/api/document"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/inputfile"
	"supercluster/internal/base/textfile"
)

// RequireAllRead fails if a directory among some paths has documents that Files omits, or a part that cannot be
// examined. It precedes every use of files that removes what they lack.
func RequireAllRead(paths []string) error {
	unread, err := findUnread(paths)
	if err != nil || len(unread) == 0 {
		return err
	}
	problem := unread[0]
	if len(unread) > 1 {
		problem += fmt.Sprintf(" (and %d more)", len(unread)-1)
	}
	return fault.New(fault.Invalid, "%s, so its resources would be removed", problem).
		WithHint("specify it with another -f; to leave it out, move it elsewhere or start its name with a dot")
}

// WarnOfUnread is RequireAllRead for a use that removes nothing.
func WarnOfUnread(paths []string, remark Remark) error {
	unread, err := findUnread(paths)
	for _, problem := range unread {
		remark("warning: %s; specify it with another -f", problem)
	}
	return err
}

// treeCheck is the state of findUnread.
type treeCheck struct {
	// seen has the real paths of the files that are read, and of everything that was examined.
	seen   map[string]bool
	unread []string
}

// findUnread describes each part of the directories among some paths that may have documents, but is not read.
func findUnread(paths []string) ([]string, error) {
	files, err := Files(paths)
	if err != nil {
		return nil, err
	}
	c := treeCheck{seen: map[string]bool{}}
	for _, file := range files {
		if resolved, err := realPath(file); err == nil { // reading the file reports the error
			c.seen[resolved] = true
		}
	}
	for _, path := range paths {
		if path != "-" && isDirectory(path) {
			c.visit(path)
		}
	}
	return c.unread, nil
}

func realPath(path string) (string, error) {
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", err
	}
	return filepath.Abs(resolved)
}

func (c *treeCheck) visit(path string) {
	err := c.examine(path)
	if err == nil {
		return
	}
	if _, gone := os.Lstat(path); errors.Is(gone, fs.ErrNotExist) { // a temporary file, unlike a link without a target
		return
	}
	if inPath, ok := errors.AsType[*fs.PathError](err); ok {
		err = inPath.Err
	}
	c.unread = append(c.unread, fmt.Sprintf("%s cannot be read (%v)", path, err))
}

func (c *treeCheck) examine(path string) error {
	resolved, err := realPath(path)
	if err != nil || c.seen[resolved] {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	c.seen[resolved] = true
	if info.Mode().IsRegular() {
		return c.examineFile(path)
	}
	if !info.IsDir() {
		return nil
	}
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		if !isHidden(e.Name()) && !isCopy(path, e.Name()) {
			c.visit(filepath.Join(path, e.Name()))
		}
	}
	return err
}

// examineFile judges a file by its content, because a directory can also hold keys, pages and notes.
func (c *treeCheck) examineFile(path string) error {
	named := hasDocumentExtension(path)
	if !named && !mentionsKind(path) {
		return nil
	}
	data, err := inputfile.Read(path)
	if errors.Is(err, inputfile.ErrTooLarge) {
		return nil
	}
	if err != nil {
		return err
	}
	documents, err := document.Parse(path, data)
	broken := err != nil && named && bytes.Contains(data, []byte("kind"))
	if broken || slices.ContainsFunc(documents, document.Document.IsResource) {
		c.unread = append(c.unread, path+" has documents, but is not read")
	}
	return nil
}

// mentionsKind reports whether the start of a file could be that of a document. It is false for a file that cannot be
// read, such as the private key of another user.
func mentionsKind(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	start, err := io.ReadAll(io.LimitReader(f, 16<<10))
	return err == nil && bytes.Contains(textfile.Decode(start), []byte("kind"))
}

// isCopy reports whether a file is a backup or a template of a file that exists too, such as a.yaml~, #a.yaml# or a.yaml.bak.
func isCopy(directory, name string) bool {
	original := strings.Trim(name, "~#")
	if original == name {
		original = strings.TrimSuffix(name, filepath.Ext(name))
	} else if hasDocumentExtension(original) { // an editor leaves it behind when the original is deleted
		return true
	}
	if hasDocumentExtension(name) || !hasDocumentExtension(original) || isDirectory(filepath.Join(directory, name)) {
		return false
	}
	_, err := os.Stat(filepath.Join(directory, original))
	return err == nil
}
