package cli

import (
	"io"
	"os"

	"supercluster/internal/fault"
)

// maxInput bounds what is read from a file or the standard input: a megabyte of value and room for syntax.
const maxInput = 16 << 20

// read takes a file, or - for the standard input.
func (a *App) read(file string) ([]byte, error) {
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
	} else if a.stdinRead {
		return nil, fault.New(fault.Invalid, "- is specified twice, but standard input can be read only once").WithHint("specify a file for one of them")
	}
	a.stdinRead = a.stdinRead || file == "-"
	data, err := io.ReadAll(io.LimitReader(in, maxInput+1))
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot read %s", file)
	}
	if len(data) > maxInput {
		return nil, fault.New(fault.TooLarge, "%s is larger than %s", file, fault.Size(maxInput))
	}
	return data, nil
}
