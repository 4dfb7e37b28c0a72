package vault

import (
	"fmt"
	"regexp"
	"strconv"
	"time"

	"supercluster/registry/secretspec"
)

// origin identifies the version in Vault from which a version was copied. It is stored as the change
// message, so later releases must keep reading its format. It has no hash of the value, which would
// let a reader of metadata test guesses.
type origin struct {
	// accessor distinguishes mounts with the same path in different servers and namespaces.
	path, accessor string
	number         uint64
	created        time.Time
	// outdated is set if Vault's current version could not be read, so this one must not stay readable
	// as the current version.
	outdated bool
}

var originFormat = regexp.MustCompile(`^` + secretspec.ImportMark + `(.+) \(mount ([^ ,]*)(?:, version ([0-9]+) of (\S+)(, outdated)?)?\)$`)

func (o origin) String() string {
	if o.number == 0 {
		return fmt.Sprintf(secretspec.ImportMark+"%s (mount %s)", o.path, o.accessor)
	}
	when := o.created.UTC().Format(time.RFC3339Nano)
	if o.outdated {
		when += ", outdated"
	}
	return fmt.Sprintf(secretspec.ImportMark+"%s (mount %s, version %d of %s)", o.path, o.accessor, o.number, when)
}

// parseOrigin returns the zero origin for any other message.
func parseOrigin(message string) origin {
	m := originFormat.FindStringSubmatch(message)
	if m == nil {
		return origin{}
	}
	o := origin{path: m[1], accessor: m[2], outdated: m[5] != ""}
	o.number, _ = strconv.ParseUint(m[3], 10, 64) // both are absent for KV version 1
	o.created, _ = time.Parse(time.RFC3339Nano, m[4])
	return o
}

// is reports whether the origin is a version of a KV version 2 secret. The time matters because
// numbers start again when a secret is recreated.
func (o origin) is(v version) bool {
	return o.number != 0 && o.number == v.Number && o.created.Equal(v.Created)
}
