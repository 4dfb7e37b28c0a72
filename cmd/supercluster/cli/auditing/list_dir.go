package auditing

import (
	"cmp"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/audit"
	"supercluster/cmd/supercluster/cli"
	"supercluster/node/config"
)

// listDir prints the entries of an audit directory or a data directory, without a server.
func (l *lister) listDir(cmd *cobra.Command, dir string) error {
	dir, err := config.Path(dir)
	if err := cmp.Or(err, cli.RejectFlags(cmd, "does not apply with DIR", "node", "follow"), l.app.CheckOutput()); err != nil {
		return err
	}
	if info, err := os.Stat(filepath.Join(dir, "audit")); err == nil && info.IsDir() {
		dir = filepath.Join(dir, "audit")
	}
	l.req.Tenant = cmp.Or(cmd.Flag("tenant").Value.String(), l.app.Getenv("SUPERCLUSTER_TENANT"))
	l.req.Namespace = cmd.Flag("namespace").Value.String()
	var page []*pb.AuditEntry
	err = audit.ListDir(cmd.Context(), dir, l.req, func(e *pb.AuditEntry) (err error) {
		switch page = append(page, e); {
		case l.limit > 0 && len(page) > l.limit:
			page = page[1:]
		case l.limit == 0 && len(page) == pageSize:
			err, page = l.out.print(page), nil
		}
		return err
	})
	if err == nil {
		err = l.out.print(page)
	}
	if err != nil {
		return err
	}
	if l.out.count == 0 {
		l.warnOfFilters(cmd.Context())
	}
	return l.out.close()
}
