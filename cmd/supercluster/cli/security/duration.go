package security

import (
	"time"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// lifetime is a flag value for a duration that may start with days, such as 30d or 1d12h.
type lifetime time.Duration

func (l *lifetime) Type() string { return "duration" }

func (l *lifetime) String() string { return time.Duration(*l).String() }

func (l *lifetime) Set(text string) error {
	d, err := cli.ParseDays(text)
	if err != nil {
		return err
	}
	if d == 0 { // package cli rejects negative durations
		return fault.New(fault.Invalid, "must be greater than 0; omit the flag for a token that does not expire")
	}
	*l = lifetime(d)
	return nil
}
