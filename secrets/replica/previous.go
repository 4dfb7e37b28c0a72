package replica

import "supercluster/internal/base/fault"

// cannotConfirm reports whether an error of Config.AskKey comes from a region on release 0.5.0, which lacks that call.
func cannotConfirm(err error) bool {
	return fault.Is(err, fault.Unsupported) || fault.Is(err, fault.Invalid)
}
