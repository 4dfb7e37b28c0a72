package access

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth"
	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/lifecycle"
	"supercluster/proxy/internal/filter"
)

// savedConsumers is the copy of the consumers in the data directory. It does nothing if the proxy has none.
type savedConsumers struct {
	env  filter.Env
	auth *auth.Server
	// heading starts the file, and ties it to the proxy.
	path, heading string
	due           chan struct{}
}

func newSavedConsumers(env filter.Env, a *auth.Server) *savedConsumers {
	return &savedConsumers{env: env, auth: a, path: filepath.Join(env.DataDir, "consumers"), heading: "consumers/1 " + env.ID + "\n", due: make(chan struct{}, 1)}
}

// load restores the consumers of the last run, and reports whether there were any.
func (s *savedConsumers) load() bool {
	if s.env.DataDir == "" {
		return false
	}
	data, err := os.ReadFile(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return false
	}
	list := &pb.FollowProxyConsumersResponse{}
	if data, own := bytes.CutPrefix(data, []byte(s.heading)); err != nil || !own || proto.Unmarshal(data, list) != nil {
		s.env.Log.Warn("ignoring the saved consumers, which are unreadable or belong to another proxy", "file", s.path)
		return false
	}
	return s.auth.UpdateWithin(list)
}

func (s *savedConsumers) changed() {
	if s.env.DataDir != "" {
		lifecycle.Wake(s.due)
	}
}

// start writes changes in the background. stop writes the last one.
func (s *savedConsumers) start() (stop func()) {
	var writing sync.WaitGroup
	writing.Go(func() {
		for range s.due {
			began := time.Now()
			if err := s.write(); err != nil {
				s.env.Log.Error("cannot save the consumers for a start without servers", "error", err)
			}
			time.Sleep(min(4*time.Since(began), time.Second)) // a long list must not occupy a core
		}
	})
	return func() { close(s.due); writing.Wait() }
}

// write replaces the file. If that fails, it removes the file, which may have revoked keys.
func (s *savedConsumers) write() error {
	list := s.auth.Snapshot()
	if len(list.GetNamespaces()) == 0 {
		return s.remove()
	}
	data, err := proto.MarshalOptions{}.MarshalAppend([]byte(s.heading), list)
	if err == nil {
		err = atomicfile.IgnoreDirSync(atomicfile.Write(s.path, data))
	}
	if err != nil {
		return errors.Join(err, s.remove())
	}
	return nil
}

func (s *savedConsumers) remove() error {
	if err := os.Remove(s.path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
