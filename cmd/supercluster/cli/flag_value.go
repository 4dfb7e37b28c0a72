package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
	"supercluster/node/config"
)

// decimalFlag is a flag for a number.
type decimalFlag struct{ pflag.Value }

func (f decimalFlag) Set(text string) error { return f.Value.Set(syntax.Decimal(text)) }

// onceFlag is a flag for NAME=NUMBER that takes each name once.
type onceFlag struct {
	pflag.Value
	seen map[string]bool
}

func (f onceFlag) Set(text string) error {
	for pair := range strings.SplitSeq(text, ",") {
		name, _, _ := strings.Cut(pair, "=")
		if f.seen[name] {
			return twice(name)
		}
		f.seen[name] = true
	}
	return f.Value.Set(text)
}

// singleFlag is a flag that holds one value. Without it a second value would replace the first.
type singleFlag struct {
	pflag.Value
	flag *pflag.Flag
}

func (f singleFlag) Set(text string) error {
	before := f.String()
	if err := f.Value.Set(text); err != nil {
		return err
	}
	if f.flag.Changed && f.String() != before {
		return fault.New(fault.Invalid, "accepts one value, but is specified twice with different values")
	}
	return nil
}

func twice(name string) error { return fault.New(fault.Invalid, "specifies %q twice", name) }

// pairsFlag is the value behind PairsFlag.
type pairsFlag struct{ to *map[string]string }

// PairsFlag returns a flag value for KEY=VALUE that is repeated for each key. The text after the
// first = is kept as it is.
func PairsFlag(to *map[string]string) pflag.Value { return pairsFlag{to} }

func (f pairsFlag) Type() string { return "stringToString" }

func (f pairsFlag) String() string {
	var all []string
	if f.to != nil {
		for _, key := range slices.Sorted(maps.Keys(*f.to)) {
			all = append(all, key+"="+(*f.to)[key])
		}
	}
	return strings.Join(all, " ")
}

func (f pairsFlag) Set(text string) error {
	key, value, ok := strings.Cut(text, "=")
	if !ok {
		return fmt.Errorf("missing =")
	}
	if _, there := (*f.to)[key]; there {
		return twice(key)
	}
	if *f.to == nil {
		*f.to = map[string]string{}
	}
	(*f.to)[key] = value
	return nil
}

// pathFlag is a flag for a path: no shell expands the ~ of --file=~/x.
type pathFlag struct{ pflag.Value }

func (f pathFlag) Set(text string) error {
	path, err := config.Path(text)
	if err != nil {
		return err
	}
	return f.Value.Set(path)
}

// pathFlags are the flags of commands that name a file or folder. Those of every client verb are read with the environment.
var pathFlags = []string{"file", "out", "from", "proxy-cert", "proxy-key", "proxy-ca", "acme-ca"}

// strictFlags makes the numbers of a command and of those below it decimal, names unique and paths whole.
// A flag of a client command that holds one value takes no second one.
func strictFlags(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		switch f.Value.Type() {
		case "string", "stringArray":
			if slices.Contains(pathFlags, f.Name) {
				f.Value = pathFlag{f.Value}
			}
		case "int", "int32", "uint32", "uint64":
			f.Value = decimalFlag{f.Value}
		case "stringToInt":
			f.Value, f.DefValue = onceFlag{f.Value, map[string]bool{}}, ""
		}
		if cmd.PreRunE == nil && slices.Contains([]string{"string", "duration", "int", "int32", "uint32", "uint64"}, f.Value.Type()) {
			f.Value = singleFlag{f.Value, f}
		}
		if isZeroText(f, f.DefValue) {
			f.DefValue = "" // pflag does not recognize these zero values and would print them
		}
	})
	for _, c := range cmd.Commands() {
		strictFlags(c)
	}
}

// isZeroText reports whether text is the zero value of a map flag, or of a wrapped duration or
// list flag.
func isZeroText(f *pflag.Flag, text string) bool {
	switch f.Value.(type) {
	case singleFlag, pathFlag:
		return f.Value.Type() == "duration" && text == "0s" || f.Value.Type() == "stringArray" && text == "[]"
	}
	return f.Value.Type() == "stringToString" && text == "[]"
}

// OptionalDuration converts a duration for a request. It returns nil for 0.
func OptionalDuration(d time.Duration) *durationpb.Duration {
	if d == 0 {
		return nil
	}
	return durationpb.New(d)
}
