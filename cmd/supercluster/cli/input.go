package cli

import (
	"errors"
	"os"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/inputfile"
	"supercluster/internal/base/syntax"
	"supercluster/internal/base/textfile"
)

// ReadFile reads a file of at most 16 MiB, or the standard input for -.
func (a *App) ReadFile(file string) ([]byte, error) {
	in := a.In
	if file != "-" {
		f, err := os.Open(file)
		if scheme := urlScheme.FindString(file); err != nil && scheme != "" {
			return nil, fault.New(fault.Invalid, "cannot read a URL (%s...): only local files are read", scheme).
				WithHint("download the file first, or pipe it in and specify - as the file")
		}
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "cannot read %s", file)
		}
		defer f.Close()
		in = f
	} else if err := a.ClaimInput(); err != nil {
		return nil, err
	}
	data, err := inputfile.ReadAll(in)
	if errors.Is(err, inputfile.ErrTooLarge) {
		return nil, fault.New(fault.TooLarge, "%s is larger than %s", file, fault.Size(inputfile.MaxBytes))
	}
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot read %s", file)
	}
	return data, nil
}

// ClaimInput records that the caller reads the standard input. It fails if that was already read.
func (a *App) ClaimInput() error {
	if a.stdinRead {
		return fault.New(fault.Invalid, "- is specified twice, but standard input can be read only once").WithHint("specify a file for one of them")
	}
	a.stdinRead = true
	return nil
}

// ReadText is like ReadFile, but converts the file to UTF-8 without a byte order mark.
// Invalid UTF-8 is kept, because a password may contain it.
func (a *App) ReadText(file string) ([]byte, error) {
	data, err := a.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return textfile.Decode(data), nil
}

// ReadLines is like ReadText, but also converts the line endings to \n.
func (a *App) ReadLines(file string) (string, error) {
	data, err := a.ReadText(file)
	if err != nil {
		return "", err
	}
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(data))
	return strings.ReplaceAll(text, "\n"+syntax.Mark, "\n"), nil // where files were concatenated
}
