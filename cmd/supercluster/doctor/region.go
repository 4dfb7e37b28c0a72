package doctor

import "supercluster/api/diagnosis"

// The region checks are in package diagnosis, which the server also uses.
type (
	// Result is the outcome of a check.
	Result = diagnosis.Result
	// Finding is one line of a report.
	Finding = diagnosis.Finding
	// Survey is what a region answered.
	Survey = diagnosis.Survey
	// Node is what one member answered.
	Node = diagnosis.Node
	// Local is the node that a configuration file describes.
	Local = diagnosis.Local
)

// The results of a check.
const (
	OK      = diagnosis.OK
	Warning = diagnosis.Warning
	Failed  = diagnosis.Failed
	Skipped = diagnosis.Skipped
)

// Region judges a survey.
func Region(s *Survey) []Finding { return diagnosis.Region(s) }
