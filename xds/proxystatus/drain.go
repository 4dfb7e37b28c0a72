package proxystatus

import (
	"context"
	"crypto/subtle"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"

	"supercluster/internal/base/fault"
)

// secretHeader authorizes a drain. A loopback address is not enough, since a TCP route can lead to the status port.
const secretHeader = "X-Drain-Secret"

// secretDirs returns the pattern of the directories for a status address.
func secretDirs(address string) string {
	_, port, _ := net.SplitHostPort(address) // an invalid address matches no directory
	return "supercluster-drain-" + port + "-*"
}

// AllowDrain lets the current user call Drain for an address, until remove is called. The secret is the name of a
// file in a private temporary directory, so that Drain never reads a file that another user has planted.
func (s *Server) AllowDrain(address string) (remove func(), err error) {
	dir, err := os.MkdirTemp("", secretDirs(address))
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, s.secret), nil, 0o600)
	}
	remove = func() { _ = os.RemoveAll(dir) } // the secret is useless without this process
	if err != nil {
		remove()
		return nil, fault.Wrap(fault.Invalid, err, "cannot store the secret for `proxy drain`").WithHint("set TMPDIR to a writable directory")
	}
	return remove, nil
}

func (s *Server) serveDrain(w http.ResponseWriter, r *http.Request) {
	if !hostOf(r.RemoteAddr).IsLoopback() || subtle.ConstantTimeCompare([]byte(r.Header.Get(secretHeader)), []byte(s.secret)) != 1 {
		http.Error(w, "only `supercluster proxy drain` on this machine can request a drain", http.StatusForbidden)
		return
	}
	s.mu.Lock()
	if !s.left {
		s.left, s.reason = true, "draining"
		close(s.leaving)
	}
	s.mu.Unlock()
	w.WriteHeader(http.StatusAccepted)
}

// Drain asks the proxy with a status address to drain. It does not wait for connections to end.
func Drain(ctx context.Context, address string) error {
	files, _ := fs.Glob(os.DirFS(os.TempDir()), secretDirs(address)+"/*") // a killed proxy leaves its file behind
	for _, file := range files {
		if requestDrain(ctx, address, path.Base(file)) == nil {
			return nil
		}
	}
	return requestDrain(ctx, address, "") // tells a missing proxy from a missing secret
}

func requestDrain(ctx context.Context, address, secret string) error {
	const hint = "specify a loopback address with the port of `proxy run --status-listen`"
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/drain", nil)
	if err != nil {
		return fault.New(fault.Invalid, "%q is not host:port", address).WithHint(hint)
	}
	request.Header.Set(secretHeader, secret)
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "cannot reach the proxy at %s", address).WithHint(hint)
	}
	defer func() { _ = response.Body.Close() }()
	switch response.StatusCode {
	case http.StatusAccepted:
		return nil
	case http.StatusForbidden:
		return fault.New(fault.Denied, "cannot find the secret of the proxy at %s in %s", address, os.TempDir()).
			WithHint("run the command as the proxy's user or as root, with the proxy's TMPDIR")
	default:
		return fault.New(fault.Invalid, "%s did not start a drain: it responded with status %d", address, response.StatusCode).WithHint(hint)
	}
}
