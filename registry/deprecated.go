package registry

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/format"
	"supercluster/registry/valid"
)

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

// Constants of package format.
const (
	MaxSchema = format.MaxSchema
)

// Digest calls [format.Digest].
func Digest(f pb.Format, value []byte) (string, error) { return format.Digest(f, value) }

// FormatName calls [format.Name].
func FormatName(f pb.Format) string { return format.Name(f) }

// Breaks calls [format.Validate].
func Breaks(s *pb.Schema, f pb.Format, value []byte) error { return format.Validate(s, f, value) }
