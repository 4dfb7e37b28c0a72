package client

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
)

const (
	cacheMagic   = "supercluster-cache 1 "
	maxCacheFile = 1 << 30
)

// cacheFile reads and writes the format that all client libraries share.
type cacheFile struct{ path, tenant, namespace string }

type savedFile struct {
	Tenant    string        `json:"tenant"`
	Namespace string        `json:"namespace"`
	Targets   []savedTarget `json:"targets"`
}

type savedTarget struct {
	Target    selector     `json:"target"`
	Epoch     string       `json:"epoch"`
	Revision  uint64       `json:"revision,string"`
	Confirmed int64        `json:"confirmed_unix_ms"`
	Entries   []savedEntry `json:"entries"`
}

type savedEntry struct {
	Name     string `json:"name"`
	Revision uint64 `json:"revision,string"`
	Format   string `json:"format"`
	Value    string `json:"value"`
	Error    string `json:"error,omitempty"`
	Override *bool  `json:"override,omitempty"`
}

var (
	errNotRegular = errors.New("it is not a regular file")
	errForeign    = errors.New("this client runs without a cache")
)

func cacheHeader(body []byte) string { return fmt.Sprintf("%s%x", cacheMagic, sha256.Sum256(body)) }

// read returns no targets and no error if the file does not exist.
func (f cacheFile) read() ([]savedTarget, error) {
	var data []byte
	var targets []savedTarget
	info, err := os.Stat(f.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
	case !info.Mode().IsRegular():
		err = errNotRegular
	case info.Size() > maxCacheFile:
		err = fmt.Errorf("it is larger than %s", fault.Size(maxCacheFile))
	default:
		if data, err = os.ReadFile(f.path); err == nil {
			targets, err = f.parse(data)
		}
	}
	if err != nil {
		return nil, fault.Wrap(fault.Cache, withoutPath(err), "the cache file %s is ignored", f.path)
	}
	return targets, nil
}

func (f cacheFile) parse(data []byte) ([]savedTarget, error) {
	header, body, _ := bytes.Cut(data, []byte("\n"))
	if !bytes.HasPrefix(header, []byte(cacheMagic)) {
		return nil, fmt.Errorf("it does not start with %q", cacheMagic)
	}
	if string(header) != cacheHeader(body) {
		return nil, errors.New("its checksum does not match, so it was truncated or edited")
	}
	var file savedFile
	if err := json.Unmarshal(body, &file); err != nil {
		return nil, err
	}
	if file.Tenant != f.tenant || file.Namespace != f.namespace {
		return nil, fmt.Errorf("it belongs to tenant %q and namespace %q, so %w", file.Tenant, file.Namespace, errForeign)
	}
	return file.Targets, nil
}

func (f cacheFile) write(targets []savedTarget) error {
	body, err := json.Marshal(savedFile{Tenant: f.tenant, Namespace: f.namespace, Targets: targets})
	if err == nil {
		err = replaceFile(f.path, append([]byte(cacheHeader(body)+"\n"), body...))
	}
	if err != nil {
		return fault.Wrap(fault.Cache, withoutPath(err), "cannot write the cache file %s", f.path)
	}
	return nil
}

// replaceFile atomically replaces a regular file, or the one that a symbolic link points to, with a
// file of mode 0600.
func replaceFile(path string, data []byte) error {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		path = resolved
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return errNotRegular
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	temp := atomicfile.TempName(path)
	defer func() { _ = os.Remove(temp) }() // it is gone after the rename
	if err := atomicfile.Create(temp, data, 0o600, nil); err != nil {
		return err
	}
	return atomicfile.IgnoreDirSync(atomicfile.Rename(temp, path))
}

// withoutPath removes the file name from an error of package os. The name of a temporary file would
// make every failure look new.
func withoutPath(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	if e, ok := errors.AsType[*os.LinkError](err); ok {
		return e.Err
	}
	return err
}
