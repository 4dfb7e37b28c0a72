package secrets

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
	"supercluster/node/config"
	"supercluster/registry/secretspec"
)

// origin is where the value of a field comes from.
type origin int

const (
	fromArgument origin = iota
	fromFile
	fromInput
	fromPrompt
)

// field is one FIELD argument. Errors identify it by position, because any part of a mistyped
// argument may be a value.
type field struct {
	position int
	name     string
	origin   origin
	// text is the value, or the path of the file.
	text string
}

func (f field) errorf(kind fault.Kind, format string, args ...any) *fault.Error {
	return fault.New(kind, "field %d "+format, append([]any{f.position}, args...)...)
}

func parseField(position int, arg string) field {
	name, text, hasValue := strings.Cut(strings.TrimPrefix(arg, syntax.Mark), "=")
	f := field{position: position, name: name, text: text}
	switch bare := strings.TrimLeft(text, `\`); {
	case !hasValue:
		f.origin = fromPrompt
	case text == "-":
		f.origin = fromInput
	case strings.HasPrefix(text, "@"):
		f.origin, f.text = fromFile, text[1:]
	case bare == "-" || strings.HasPrefix(bare, "@"):
		f.text = text[1:]
	}
	return f
}

// parseFields parses and checks the FIELD arguments without reading anything.
func parseFields(args []string, canPrompt bool) ([]field, error) {
	fields, seen, input := make([]field, 0, len(args)), map[string]int{}, 0
	for i, arg := range args {
		f := parseField(i+1, arg)
		switch {
		case f.origin == fromPrompt && (arg == "-" || strings.HasPrefix(arg, "@")):
			return nil, f.errorf(fault.Invalid, "has no name").WithHint("write FIELD=@FILE or FIELD=-")
		case f.origin == fromPrompt && !canPrompt:
			return nil, f.errorf(fault.Invalid, "has no value, and standard input is not a terminal on which to prompt for it").WithHint(fieldForms)
		case !validName(f.name):
			return nil, f.errorf(fault.Invalid, "has a name that is empty, too long or not plain text").WithHint(fieldForms)
		case seen[f.name] != 0:
			return nil, f.errorf(fault.Invalid, "has the same name as field %d", seen[f.name]).WithHint("specify each field once")
		case f.origin == fromInput && input != 0:
			return nil, f.errorf(fault.Invalid, "and field %d both read standard input, which can be read only once", input).WithHint("use FIELD=@FILE for one of them")
		case f.origin == fromInput:
			input = f.position
		}
		fields, seen[f.name] = append(fields, f), f.position
	}
	return fields, nil
}

func validName(name string) bool {
	return !hasInvisible(name) && secretspec.CheckValue(&pb.SecretValue{Fields: map[string]string{name: ""}}) == nil
}

const fieldForms = "write FIELD=VALUE, FIELD=@FILE or FIELD=-, and quote a value that contains spaces"

// readFields collects the values. It prompts last, so that nothing is typed in vain.
func readFields(ctx context.Context, a *cli.App, fields []field) (*pb.SecretValue, error) {
	value, total := &pb.SecretValue{}, 0
	add := func(f field, data []byte) error {
		if len(data) > secretspec.MaxFieldBytes {
			return f.errorf(fault.TooLarge, "is larger than %s", fault.Size(secretspec.MaxFieldBytes))
		}
		if total += len(f.name) + len(data); total > secretspec.MaxValueBytes {
			return fault.New(fault.TooLarge, "the fields of a secret must not exceed %s together", fault.Size(secretspec.MaxValueBytes))
		}
		if len(data) == 0 && f.origin != fromArgument {
			a.Remark("warning: field %d is empty", f.position)
		}
		if f.origin == fromArgument && strings.HasSuffix(f.text, "\r") {
			a.Remark("warning: field %d ends with a carriage return; to read a .env file, use --from-file", f.position)
		}
		secretspec.SetField(value, f.name, data)
		return nil
	}
	var typed []field
	for _, f := range fields {
		if f.origin == fromPrompt || f.origin == fromInput && inputIsTerminal(a) {
			typed = append(typed, f)
			continue
		}
		data, err := f.read(a)
		if err == nil {
			err = add(f, data)
		}
		if err != nil {
			return nil, err
		}
	}
	answers, err := prompt(ctx, a, typed)
	if err != nil {
		return nil, err
	}
	for i, data := range answers {
		if err := add(typed[i], data); err != nil {
			return nil, err
		}
	}
	return value, secretspec.CheckValue(value)
}

// read returns the value of a field, or one byte more than the limit.
func (f field) read(a *cli.App) ([]byte, error) {
	in := a.In
	switch f.origin {
	case fromInput:
		if err := a.ClaimInput(); err != nil {
			return nil, err
		}
	case fromFile:
		path, err := config.Path(f.text)
		if err != nil {
			return nil, f.unreadable(errors.New("cannot expand ~"))
		}
		file, err := os.Open(path)
		if err != nil {
			return nil, f.unreadable(err)
		}
		defer file.Close()
		in = file
	default:
		return []byte(f.text), nil
	}
	data, err := io.ReadAll(io.LimitReader(in, secretspec.MaxFieldBytes+1))
	if err != nil {
		return nil, f.unreadable(err)
	}
	return data, nil
}

// unreadable omits the path, which may be a value that starts with @.
func (f field) unreadable(err error) error {
	if withPath := (*fs.PathError)(nil); errors.As(err, &withPath) {
		err = withPath.Err
	}
	if f.origin == fromInput {
		return f.errorf(fault.Invalid, "cannot be read from standard input: %v", err)
	}
	return f.errorf(fault.Invalid, "names a file that cannot be read: %v", err).WithHint(`for a value that starts with @, write 'FIELD=\@...'`)
}
