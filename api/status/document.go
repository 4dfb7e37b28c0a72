package status

import (
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// FromDocument rebuilds the error that a server has reported for a document.
func FromDocument(e *pb.DocumentError) *fault.Error {
	return Body{
		Kind: e.GetKind(), Field: e.GetField(), Message: e.GetMessage(), Hint: e.GetHint(), Reason: e.GetReason(), Details: e.GetDetails(),
	}.Fault()
}

// WarningReasons returns the field warning_reasons of a response that has these warnings.
func WarningReasons(warnings []fault.Warning) (all []*pb.WarningReason) {
	for _, w := range warnings {
		if w.Reason != "" {
			all = append(all, &pb.WarningReason{Warning: w.Text, Reason: string(w.Reason), Details: w.Details})
		}
	}
	return all
}

// Warning returns one of the warnings of a response with its reason. reasons is the field warning_reasons of that response.
func Warning(text string, reasons []*pb.WarningReason) fault.Warning {
	i := slices.IndexFunc(reasons, func(r *pb.WarningReason) bool { return r.GetWarning() == text })
	if i < 0 {
		return fault.ReceivedWarning(text)
	}
	return fault.Warning{Text: text, Reason: fault.Reason(reasons[i].GetReason()), Details: reasons[i].GetDetails()}
}
