package transfer

import (
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// outdatedForPrevious reports whether the metadata of a secret must be written again although it is equal. A node of release 0.5.0
// rejects a version whose create revision, which comes from the source, exceeds the revision of the metadata in its own store.
func (c *Copy) outdatedForPrevious(source, copied *record.Record) (outdated bool, _ error) {
	if source.Key.Kind != record.KindSecret || !c.Kinds(record.KindSecretValue) {
		return false, nil
	}
	err := state.EachHead(c.From.rows, registry.SecretValues(source.Key), func(version *record.Record) error {
		outdated = outdated || version.CreateRevision > copied.ModifyRevision
		return nil
	})
	return outdated, err
}
