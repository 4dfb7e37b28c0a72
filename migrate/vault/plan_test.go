package vault

import (
	"context"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/secretspec"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The plan decides whether a secret here is replaced or deleted. Vault has the versions 1 and 2.
func TestPlan(t *testing.T) {
	const (
		first    = "imported from Vault: kv/db (mount a, version 1 of 1970-01-01T00:00:01Z)"
		second   = "imported from Vault: kv/db (mount a, version 2 of 1970-01-01T00:00:02Z)"
		outdated = "imported from Vault: kv/db (mount a, version 1 of 1970-01-01T00:00:01Z, outdated)"
		other    = "imported from Vault: kv/db (mount b, version 1 of 1970-01-01T00:00:01Z, outdated)"
	)
	for name, test := range map[string]struct {
		here                 []string // the messages of the versions
		keeps                uint32
		overwrite, destroyed bool
		writes               int
		// result is empty if the import goes on to write, which for a destroyed secret deletes it here.
		result string
	}{
		"new":                      {writes: 2},
		"behind":                   {here: []string{first}, writes: 1},
		"current":                  {here: []string{first, second}},
		"changed here":             {here: []string{second, ""}, result: Skipped},
		"changed on both sides":    {here: []string{first, ""}, result: Failed},
		"another mount":            {here: []string{other}, result: Failed},
		"overwritten":              {here: []string{""}, overwrite: true, writes: 1},
		"only version":             {here: []string{""}, overwrite: true, keeps: 1, result: Failed},
		"destroyed later":          {here: []string{first}, destroyed: true, result: Skipped},
		"interrupted deletion":     {here: []string{outdated}, destroyed: true},
		"destroyed, changed here":  {here: []string{outdated, ""}, destroyed: true, overwrite: true, result: Skipped},
		"destroyed, another mount": {here: []string{other}, destroyed: true, result: Skipped},
	} {
		c := &copier{
			importer: &importer{Options: Options{AllVersions: true, Overwrite: test.overwrite}},
			entry:    entry{&mount{Path: "kv/", Accessor: "a"}, "db"}, item: &Item{},
			versions: []version{{Number: 1, Created: time.Unix(1, 0)}, {Number: 2, Created: time.Unix(2, 0), Destroyed: test.destroyed}},
			local:    &pb.Secret{MaxVersions: test.keeps, Status: &pb.SecretStatus{Version: uint64(len(test.here))}},
		}
		c.mount.Options.Version, c.target.MayReveal = "2", func(context.Context, string) bool { return false }
		if !test.destroyed {
			c.newest = content{version: c.versions[1], value: &pb.SecretValue{}}
		}
		for i, message := range test.here {
			c.local.Status.Versions = append(c.local.Status.Versions, &pb.SecretVersion{Version: uint64(i + 1), State: secretspec.Active, Message: message})
		}
		missing, err := c.plan(t.Context())
		if err != nil {
			c.item.Result = Failed
		}
		if len(missing) != test.writes || c.item.Result != test.result {
			t.Errorf("%s: %d versions, %+v (error %v)", name, len(missing), c.item, err)
		}
	}
}

func TestNoteWithdrawn(t *testing.T) {
	const first = "imported from Vault: kv/db (mount a, version 1 of 1970-01-01T00:00:01Z)"
	for name, test := range map[string]struct {
		message, state     string
		destroyed, differs bool
	}{
		"readable in both":   {first, secretspec.Active, false, false},
		"destroyed in Vault": {first, secretspec.Active, true, true},
		"destroyed in both":  {first, secretspec.Destroyed, true, false},
		"created again":      {strings.Replace(first, "01Z", "09Z", 1), secretspec.Active, false, true},
		"written here":       {"", secretspec.Active, true, false},
	} {
		here := []*pb.SecretVersion{{Version: 7, State: test.state, Message: test.message}}
		c := &copier{
			entry: entry{&mount{Path: "kv/", Accessor: "a"}, "db"}, item: &Item{Result: Unchanged},
			versions: []version{{Number: 1, Created: time.Unix(1, 0), Destroyed: test.destroyed}, {Number: 2, Created: time.Unix(2, 0)}},
			local:    &pb.Secret{Status: &pb.SecretStatus{Version: 7, Versions: here}},
		}
		c.noteWithdrawn()
		if c.item.isDifference() != test.differs || strings.HasSuffix(c.item.Reason, "--version 7") != test.differs {
			t.Errorf("%s: %+v", name, c.item)
		}
	}
}
