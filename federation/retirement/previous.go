package retirement

import (
	"slices"

	"supercluster/internal/base/fault"
)

// checkUnproved requires --force for a new home that runs release 0.5.0, which stores the data without reading it back.
func (j *job) checkUnproved(home string) error {
	if !j.Force && !j.DryRun {
		return fault.New(fault.Conflict, "it runs an older release, which does not prove that it serves the data").
			WithHint("upgrade it, or use --force and read the data there before you shut this region down")
	}
	warning := "region " + home + " runs an older release, which does not prove that it serves the data; " +
		"read the data there before you shut this region down"
	if !slices.Contains(j.result.GetWarnings(), warning) {
		j.result.Warnings = append(j.result.Warnings, warning)
	}
	j.result.RequiresForce = !j.Force
	return nil
}
