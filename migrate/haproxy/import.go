package haproxy

import (
	"supercluster/internal/fault"
	"supercluster/migrate/conversion"
)

// Import converts a configuration file, or the .cfg files of a directory.
func Import(file string, _ conversion.Options) (*conversion.Result, error) {
	return nil, fault.New(fault.Invalid, "%s:1: HAProxy files cannot be imported yet", file)
}
