package standalone

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"google.golang.org/protobuf/proto"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
)

// logPrefix moves the path of an access log below /var/log, where the rules of a region want it, while its document is
// validated. It is random, so no document can have it.
var logPrefix = "/var/log/" + rand.Text()

// adjust turns a document for one machine into one that a region accepts. Relative paths start at the directory of its file.
func (p Proxy) adjust(file string, m proto.Message) {
	resolve := func(paths ...*string) {
		for _, path := range paths {
			// A key that was pasted in place of its path must still be recognized, so that no error quotes it.
			if *path != "" && !filepath.IsAbs(*path) && !strings.HasPrefix(*path, "~") && !strings.Contains(*path, "-----BEGIN") {
				*path = absolute(filepath.Dir(file) + "/" + *path)
			}
		}
	}
	socket := func(address *string) {
		if path, ok := strings.CutPrefix(*address, valid.SocketPrefix); ok && !strings.HasPrefix(path, "@") {
			resolve(&path)
			*address = valid.SocketPrefix + path
		}
	}
	switch m := m.(type) {
	case *pb.Route:
		p.Site.addIPv6(m)
		if m.GetFiles() != nil {
			resolve(&m.Files.Root)
		}
		for i := range m.GetTo() {
			socket(&m.To[i])
		}
	case *pb.Instance:
		socket(&m.Address)
	case *pb.Service:
		if m.GetTls() != nil {
			resolve(&m.Tls.Certificate, &m.Tls.Key)
		}
	case *pb.Transform:
		for _, page := range m.GetErrorPages() {
			resolve(&page.File)
		}
	case *pb.Gateway:
		if len(m.GetProxies()) == 0 {
			m.Proxies = []string{"*"} // no other proxy can connect
		}
		for _, l := range m.GetListeners() {
			socket(&l.Address)
			for _, c := range l.GetCertificates() {
				if c.GetKey() != "" && (!policy.IsCertificateName(c.GetCertificate()) || strings.Contains(c.GetCertificate(), "/")) {
					resolve(&c.Certificate, &c.Key)
				}
			}
		}
	}
	for _, l := range accessLogs(m) {
		if l.GetTo() == "stdout" || l.GetTo() == "stderr" { // a mistake, not the name of a file
			continue
		}
		resolve(&l.To)
		if filepath.IsAbs(l.GetTo()) && !regionAllowsLog(l.GetTo()) {
			l.To = logPrefix + filepath.Clean(l.GetTo())
		}
	}
}

func regionAllowsLog(path string) bool {
	return policy.NormalizeAccessLog("", &pb.AccessLog{To: path}) == nil
}

func accessLogs(m proto.Message) (all []*pb.AccessLog) {
	switch m := m.(type) {
	case *pb.Telemetry:
		all = append(all, m.GetAccessLog())
	case *pb.Gateway:
		for _, s := range m.GetServes() {
			all = append(all, s.GetAccessLog())
		}
	}
	return slices.DeleteFunc(all, func(l *pb.AccessLog) bool { return l.GetTo() == "" })
}

// logWarnings names the access logs that this user could not open. It creates no file.
func logWarnings(docs []docfile.Document) (all []string) {
	const write = 2 // see access(2)
	for _, d := range docs {
		for _, l := range accessLogs(d.Message) {
			if l.GetTo() == "/dev/stdout" || l.GetTo() == "/dev/stderr" {
				continue
			}
			err := syscall.Access(l.GetTo(), write)
			if errors.Is(err, syscall.ENOENT) {
				err = syscall.Access(filepath.Dir(l.GetTo()), write)
			} else if info, _ := os.Stat(l.GetTo()); info != nil && info.IsDir() {
				err = syscall.EISDIR
			}
			if err != nil {
				all = append(all, d.Describe(fmt.Sprintf("this user cannot write the access log %s: %v; "+
					"create the directory, and allow the proxy's user to write to it", valid.Quote(l.GetTo()), err)))
			}
		}
	}
	return bounded(all)
}

// restoreLogs removes logPrefix from a validated message and from its encoding. It rejects a file that the proxy may not write.
func (p Proxy) restoreLogs(stored proto.Message, value []byte) (_ []byte, err error) {
	if len(accessLogs(stored)) == 0 {
		return value, nil
	}
	encoded := stored.ProtoReflect().New().Interface()
	if err := proto.Unmarshal(value, encoded); err != nil {
		return nil, err
	}
	for _, l := range append(accessLogs(stored), accessLogs(encoded)...) {
		l.To = strings.TrimPrefix(l.GetTo(), logPrefix)
		if !regionAllowsLog(l.GetTo()) && !p.Paths.Allows(l.GetTo()) {
			err = fault.Field("access_log.to", "%s is not an allowed log destination", valid.Quote(l.GetTo())).
				WithHint("use /dev/stdout, /dev/stderr or a file under /var/log/, or specify its directory with --allow-path")
		}
	}
	value, encodeErr := proto.MarshalOptions{Deterministic: true}.Marshal(encoded)
	return value, cmp.Or(err, encodeErr)
}

// absolute returns the absolute name of a path. It keeps symbolic links, whose targets may change, unless `..` follows them.
func absolute(path string) string {
	if !filepath.IsAbs(path) {
		dir, _ := filepath.Abs(".") // without a working directory, the path cannot be read either
		path = dir + "/" + path
	}
	if at := strings.LastIndex(path+"/", "/../"); at >= 0 {
		end := at + len("/..")
		if parent, err := filepath.EvalSymlinks(path[:end]); err == nil {
			path = parent + path[end:]
		}
	}
	return filepath.Clean(path)
}
