package signon

import (
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
)

// maxFile limits a file with a JWT, keys or certificates.
const maxFile = 32 << 10

// readText reads the text file that a flag names, or the standard input for -.
func readText(a *cli.App, flag, file string) (string, error) {
	switch {
	case file == "":
		return "", fault.Field(flag, "is empty").WithHint("specify a file, or omit the flag")
	case strings.HasPrefix(file, "eyJ") && strings.Count(file, ".") == 2: // the error below would quote it
		return "", fault.Field(flag, "is a JWT instead of a file name").WithHint("pipe the JWT to `--jwt-file -`")
	}
	path, err := config.Path(file)
	if err != nil {
		return "", fault.Field(flag, "%v", err)
	}
	text, err := a.ReadLines(path)
	switch {
	case err != nil:
		return "", err
	case strings.TrimSpace(text) == "":
		return "", fault.Field(flag, "%s is empty", file)
	case len(text) > maxFile:
		return "", fault.Oversized(flag, file, len(text), maxFile)
	case !utf8.ValidString(text):
		return "", fault.Field(flag, "%s is not a text file", file)
	}
	return text, nil
}

// lifetime converts the value of a duration flag. It returns nil if the flag is not set.
func lifetime(cmd *cobra.Command, flag string, d time.Duration) (*durationpb.Duration, error) {
	if d == 0 && cmd.Flags().Changed(flag) {
		return nil, fault.Field("--"+flag, "must be greater than 0").WithHint("omit the flag to use the default")
	}
	return cli.OptionalDuration(d), nil
}
