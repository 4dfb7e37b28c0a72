package registry

import "supercluster/registry/valid"

// This file keeps the exported names that are defined in the subpackages available under their
// original import path. New code should import the subpackages.

// Constants of package valid.
const (
	MaxLabel      = valid.MaxLabel
	MaxInstanceID = valid.MaxInstanceID
	MaxConfigName = valid.MaxConfigName
	MaxTag        = valid.MaxTag
)

// Label calls [valid.Label].
func Label(field, s string) error { return valid.Label(field, s) }

// ExpressionSize calls [valid.RegexpSize].
func ExpressionSize(s string) int { return valid.RegexpSize(s) }
