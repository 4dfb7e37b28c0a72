package secrets

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// ifVersionFlag adds --if-version. The result returns nil if the flag was not specified.
func ifVersionFlag(cmd *cobra.Command) func() *uint64 {
	version := cmd.Flags().Uint64("if-version", 0, "fail unless this is the current version; 0 is a secret without a value")
	return func() *uint64 {
		if !cmd.Flags().Changed("if-version") {
			return nil
		}
		return version
	}
}

// versionList is the value of --version. It rejects 0 and the empty string, so that an unset shell
// variable cannot select the default, which for `destroy` is every version.
type versionList []uint64

func (l *versionList) Type() string { return "number" }

func (l *versionList) String() string {
	texts := make([]string, len(*l))
	for i, n := range *l {
		texts[i] = strconv.FormatUint(n, 10)
	}
	return strings.Join(texts, ", ")
}

func (l *versionList) Set(text string) error {
	for part := range strings.SplitSeq(text, ",") {
		n, err := strconv.ParseUint(part, 10, 64)
		if err != nil || n == 0 {
			return fault.New(fault.Invalid, "must be a version number, starting at 1")
		}
		if !slices.Contains(*l, n) {
			*l = append(*l, n)
		}
	}
	return nil
}

// single returns the only version, or 0 if there is none.
func (l *versionList) single() (uint64, error) {
	switch len(*l) {
	case 0:
		return 0, nil
	case 1:
		return (*l)[0], nil
	}
	return 0, fault.Field("--version", "accepts one version")
}

func versionFlag(cmd *cobra.Command, usage string) *versionList {
	l := new(versionList)
	cmd.Flags().Var(l, "version", usage)
	return l
}

// lifetime is the value of --ttl, a duration that may start with days.
type lifetime time.Duration

func (l *lifetime) Type() string { return "duration" }

func (l *lifetime) String() string { return time.Duration(*l).String() }

func (l *lifetime) Set(text string) error {
	d, err := cli.ParseDays(text)
	if err == nil && d == 0 {
		return fault.New(fault.Invalid, "must be greater than 0; omit the flag for a version that does not expire")
	}
	*l = lifetime(d)
	return err
}
