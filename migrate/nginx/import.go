package nginx

import (
	"supercluster/internal/fault"
	"supercluster/migrate/conversion"
)

// Import converts an NGINX configuration file and the files that it includes.
func Import(file string, _ conversion.Options) (*conversion.Result, error) {
	return nil, fault.New(fault.Invalid, "%s:1: NGINX files cannot be imported yet", file)
}
