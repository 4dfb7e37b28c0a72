package full

import (
	"time"

	"supercluster/chaos/drive"
	"supercluster/chaos/fleet"
	"supercluster/chaos/internal/remote"
)

// askFor is how long a client waits for an answer.
const askFor = time.Second

// region is a site as clients see it. Its servers also have leases, locks and keys.
type region struct {
	*remote.Region
	site *site
}

type server struct {
	remote.Node
	remote.Server
}

var _ drive.KeyServer = server{}

func (s *site) connectEtcd() error {
	place := fleet.PlaceOf(s.world.wan, s.Name)
	for _, address := range s.Etcd {
		conns, err := place.Connect(address, 1)
		if err != nil {
			return err
		}
		s.etcd = append(s.etcd, conns...)
	}
	return nil
}

// Serving gives all: a client does not know which of them run.
func (r region) Serving() (all []drive.Server) {
	for n, conn := range r.Conns {
		all = append(all, server{r.Node(n), remote.Server{Native: conn, Etcd: r.site.etcd[n]}})
	}
	return all
}
