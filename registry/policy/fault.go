package policy

import (
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

const maxDelay = 5 * time.Minute

// NormalizeFault validates the settings of a fault injection policy.
func NormalizeFault(m *pb.Fault) error {
	if err := valid.Percentage("fault.percent", m.Percent); err != nil {
		return err
	}
	if m.GetDelay() != nil {
		if err := valid.Duration("fault.delay", &m.Delay, 0, time.Millisecond, maxDelay); err != nil {
			return err
		}
	}
	switch {
	case m.GetStatus() != 0 && (m.GetStatus() < 400 || m.GetStatus() > 599):
		return fault.Field("fault.status", "%d is not an HTTP error status", m.GetStatus()).WithHint("use 400 to 599")
	case m.GetDelay() == nil && m.GetStatus() == 0:
		return fault.Field("fault", "does not specify a fault to inject").WithHint("set delay, status or both")
	case m.GetUntil() == nil:
		return fault.Field("fault.until", "is missing").WithHint("specify when the fault expires, such as %q", "2027-01-05T12:00:00Z")
	case m.GetUntil().CheckValid() != nil:
		return fault.Field("fault.until", "is not a valid timestamp")
	}
	return nil
}
